// Package config reads a node's configuration from a meridian.yaml or a livekit.yaml, and from the environment.
//
// [Source.Read] parses a [File], applies the MERIDIAN_ variables, converts the result to a node.Config and reports all problems at once.
// [CheckFiles] and [Findings.CheckStart] check it against this machine. Package livekitconfig translates LiveKit's settings.
package config
