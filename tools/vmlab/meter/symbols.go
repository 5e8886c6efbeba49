package main

import (
	"cmp"
	"debug/elf"
	"debug/gosym"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// byFunction adds each to the function of every sample. All hosts run the same program.
func byFunction(samples []event, each float64, program string) (map[string]float64, error) {
	kernel, err := kernelSymbols()
	if err != nil {
		return nil, err
	}
	table, err := goSymbols(program)
	if err != nil {
		return nil, fmt.Errorf("the symbols of %s: %w", program, err)
	}
	functions := map[string]float64{}
	for _, e := range samples {
		name := "vdso"
		if e.kind == inKernel {
			next, _ := slices.BinarySearchFunc(kernel, e.ip+1, symbol.compare)
			name = "kernel." + kernel[max(next-1, 0)].name
		} else if f := table.PCToFunc(e.ip); f != nil {
			name = f.Name
		}
		functions[name] += each
	}
	return functions, nil
}

type symbol struct {
	address uint64
	name    string
}

func (s symbol) compare(address uint64) int { return cmp.Compare(s.address, address) }

// kernelSymbols returns the symbols of the kernel and its modules, by address.
func kernelSymbols() (symbols []symbol, err error) {
	const copied = "/tmp/kallsyms" // the kernel takes a billion instructions to write the list
	text, err := os.ReadFile(copied)
	if err != nil {
		text, err = os.ReadFile("/proc/kallsyms")
		err = cmp.Or(err, os.WriteFile(copied, text, 0o644))
	}
	for line := range strings.Lines(string(text)) {
		hex, rest, _ := strings.Cut(line, " ")
		if rest[0] == 't' || rest[0] == 'T' {
			address, _ := strconv.ParseUint(hex, 16, 64)
			symbols = append(symbols, symbol{address, strings.Fields(rest)[1]})
		}
	}
	slices.SortFunc(symbols, func(a, b symbol) int { return a.compare(b.address) })
	return symbols, err
}

// goSymbols reads the table that Go's runtime has even in a stripped program.
func goSymbols(program string) (*gosym.Table, error) {
	f, err := elf.Open(program)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines, err := f.Section(".gopclntab").Data()
	if err != nil {
		return nil, err
	}
	return gosym.NewTable(nil, gosym.NewLineTable(lines, f.Section(".text").Addr))
}
