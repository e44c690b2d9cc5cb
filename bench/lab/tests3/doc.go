// Package tests3 is S3 for tests: one bucket in memory, with switches for what goes wrong.
//
//	client ─▶ Server (an http.RoundTripper, for synctest) ─┐
//	client ─▶ Server.Link (one node's way to it) ──────────┼─▶ outage? ─▶ signature, region, bucket ─▶ objects, multipart uploads
//	client ─▶ Server.ServeHTTP (over a socket) ────────────┘
//
// # Entry points
//
// New returns a Server that knows Bucket in Region, and the credentials AccessKey and Secret. It takes the bucket in the path only. A
// client in memory uses Endpoint, and the Server or a Link as its transport:
//
//	storage.S3Config{Endpoint: tests3.Endpoint, Region: tests3.Region, Bucket: tests3.Bucket,
//		AccessKey: tests3.AccessKey, Secret: tests3.Secret, Transport: server}
//
// SetOutage switches failures on and off. Keys, Object, SetObject, Uploads and Requests look inside; Intercept runs before each request.
//
// # Goroutines
//
// None.
//
// # Units and limits
//
// It has GetBucketLocation, ListObjectsV2 without delimiters, GetObject with one range, PutObject, DeleteObject, DeleteObjects and the
// calls of multipart uploads, with If-Match and If-None-Match. Anything else is NotImplemented, also payloads that are signed in chunks.
// ETags are not MD5. Like Cloudflare R2, it wants all parts but the last of one size.
//
// # References
//
// Amazon S3 API Reference: those calls, "Error responses", and "Signature Calculations for the Authorization Header". gofakes3 checks
// neither signatures nor regions, and MinIO's server cannot run under synctest.
package tests3
