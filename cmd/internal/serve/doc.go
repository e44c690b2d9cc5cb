// Package serve has the commands that run a node or prepare its start: serve, dev, check-config, doctor, migrate and generate-keys.
package serve
