// Package statustext prints the answers of package control for operators.
package statustext
