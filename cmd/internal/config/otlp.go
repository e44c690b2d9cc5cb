package config

import (
	"cmp"
	"strings"
)

// traceURL returns the URL of the trace collector: from trace.otlp, or else from the standard OpenTelemetry variables. It is empty
// if there is none.
func traceURL(otlp string, getenv func(string) string) string {
	if otelDisabled(getenv) {
		return ""
	}
	if whole := getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"); otlp == "" && whole != "" {
		return whole
	}
	return withPath(cmp.Or(otlp, getenv("OTEL_EXPORTER_OTLP_ENDPOINT")), "/v1/traces")
}

// logsURL returns the URL of the collector of timelines, or "". OpenTelemetry's variables name none: timelines are personal data, and a
// platform may set those variables for all its programs.
func logsURL(otlp string, getenv func(string) string) string {
	if otelDisabled(getenv) {
		return ""
	}
	return withPath(otlp, "/v1/logs")
}

func otelDisabled(getenv func(string) string) bool {
	return strings.EqualFold(getenv("OTEL_SDK_DISABLED"), "true")
}

// withPath adds a path to a collector's URL, unless that is empty or has it.
func withPath(base, path string) string {
	if base == "" || strings.HasSuffix(base, path) {
		return base
	}
	return strings.TrimSuffix(base, "/") + path
}
