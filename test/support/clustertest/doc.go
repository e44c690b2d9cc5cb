// Package clustertest runs the clusters of several nodes in a test's virtual time. They are connected as in production, by QUIC, on the network of
// package testbubble. Only gossip is replaced: the test says who is listed.
package clustertest
