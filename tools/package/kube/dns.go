package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// dnsSeconds is how stale an answer may be. A real cluster's DNS has a cache too.
const dnsSeconds = 5

// startDNS answers for Services, and for the pods of headless ones.
func startDNS() error {
	socket, err := net.ListenPacket("udp", nodeIP+":53")
	if err == nil {
		go func() { abort(serveDNS(socket)) }()
	}
	return err
}

func serveDNS(socket net.PacketConn) error {
	var zone map[string][]netip.Addr
	var read time.Time
	for packet := make([]byte, 1500); ; {
		n, from, err := socket.ReadFrom(packet)
		if err != nil {
			return err
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		if time.Since(read) > dnsSeconds*time.Second {
			fresh, err := readZone()
			if err == nil { // else the API server is starting or busy
				zone, read = fresh, time.Now()
			}
		}
		q := m.Questions[0]
		m.Response, m.Authoritative, m.RCode = true, true, dnsmessage.RCodeNameError
		for _, ip := range zone[q.Name.String()] {
			m.RCode = dnsmessage.RCodeSuccess
			if q.Type == dnsmessage.TypeA {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body:   &dnsmessage.AResource{A: ip.As4()}})
			}
		}
		answer, err := m.Pack()
		if err == nil {
			_, _ = socket.WriteTo(answer, from) // it fails if the pod has gone
		}
	}
}

// readZone returns the addresses of all names.
func readZone() (map[string][]netip.Addr, error) {
	var services, slices struct {
		Items []struct {
			Metadata struct {
				Name, Namespace string
				Labels          map[string]string
			}
			Spec      struct{ ClusterIP string }
			Endpoints []struct {
				Hostname   string
				Addresses  []netip.Addr
				Conditions struct{ Ready bool }
			}
		}
	}
	err := errors.Join(getJSON(api+"/api/v1/services", &services),
		getJSON(api+"/apis/discovery.k8s.io/v1/endpointslices"+
			"?labelSelector=service.kubernetes.io/headless", &slices))
	zone := map[string][]netip.Addr{}
	for _, s := range append(services.Items, slices.Items...) {
		add := func(name string, ips ...netip.Addr) {
			name = fmt.Sprintf("%s.%s.svc.cluster.local.", name, s.Metadata.Namespace)
			zone[name] = append(zone[name], ips...)
		}
		ip, err := netip.ParseAddr(s.Spec.ClusterIP)
		if err == nil {
			add(s.Metadata.Name, ip)
		}
		service := s.Metadata.Labels["kubernetes.io/service-name"]
		for _, e := range s.Endpoints {
			if e.Conditions.Ready {
				add(service, e.Addresses...)
				add(e.Hostname+"."+service, e.Addresses...)
			}
		}
	}
	return zone, err
}
