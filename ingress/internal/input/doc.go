// Package input turns a protocol into a frame.Input.
package input
