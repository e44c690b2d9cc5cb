// Package machines boots the instances of an emulated AWS account as containers of Debian 12, with the real cloud-init and systemd.
//
//	the test, moto ── "internet" ──┬── gateway ── machine
//	HTTPS and DNS     192.0.2.1    └── gateway ── machine
//
// The internet is the test's own network namespace, which has no link to the host's network. Each machine has a gateway in another
// namespace. The gateway translates between the machine's private and public address, enforces the ingress rules of its security
// groups, and serves DHCP, DNS and the instance metadata (IMDSv2 only).
//
// DNS answers from a copy of moto's Route 53 ([Cloud.LoadRecords]), and follows delegations. The HTTPS server is Systems Manager and S3, where it
// checks signatures and role policies before it asks moto; Let's Encrypt, played by Pebble; an empty Debian repository; and what a test adds
// with [Cloud.Serve].
//
// # Entry points
//
// TestMain calls [Main], which isolates the tests. [NewCloud] checks that isolation, [Cloud.Instances] reads what was applied, and
// [Cloud.Boot] starts a [Machine].
//
// # Goroutines
//
// The servers of the cloud and of each gateway, and one for each container, which waits for its end. All end with the test.
//
// # Units and limits
//
// It needs Linux, root, 'scripts/need machines', and the folder that scripts/need-debian-root prints, in MERIDIAN_DEBIAN_ROOT.
//
// Machines share the host's kernel. They have no udev and no IPv6, cannot change the kernel's settings or raise their priority,
// and reach each other by public addresses only. Routes, egress rules and health checks are not emulated.
//
// # References
//
// systemd-nspawn(1). Amazon EC2 User Guide, "Use instance metadata". AWS IAM User Guide, "Create a signed AWS API request".
package machines
