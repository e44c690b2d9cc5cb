// Package test tests calls on meshes in memory, in virtual time, through their API. Most scenarios run with three nodes and with nine. No node tells
// the others of a failure here, so they learn of it by their own requests, or five seconds later as from gossip.
package test
