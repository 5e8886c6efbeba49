// Package scenario serves only the wirepaxos program: it defines and runs the benchmarks of
// `wirepaxos bench`, such as latency, throughput and failover time.
//
//  1. A Scenario lists its points. A point is a configuration of a cluster and its load; points
//     that differ in one number alone make a line of a chart.
//  2. Run interleaves the runs of all points (A B C A B C), so that machine noise affects them
//     equally. Each run starts, loads and stops a system: clusters of package rig, the floor,
//     another engine or a store.
//  3. The results form a bench.Suite, which is saved after each scenario.
//
// Peers compares with other systems in the same way.
package scenario
