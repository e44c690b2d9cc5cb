// Package test tests calls on several nodes through their API. The nodes are connected in memory and run in virtual time, and their rooms are lists.
package test
