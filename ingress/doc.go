// Package ingress brings encoders, cameras and URLs into rooms.
package ingress
