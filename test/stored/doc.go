// Package stored tests that today's code opens what the releases have stored.
//
// testdata/release/stored, at the root of the repository, was written by the binary of the last release, and each
// testdata/release/earlier/*/stored by that of an earlier one:
//
//	data/         the data folder of a node, with the calls database, a project, usage, timelines, recordings,
//	              accounts, links, ingresses and HLS
//	encrypted/    a recording that is encrypted at rest
//	backup.tar    a backup of that node
//	answers.json  what that program read in them after a restart
//
// Today's node starts on a copy, and on the restored backup, and must give the same answers. It may add fields to them.
//
// Nothing in the folder expires, because the node runs in virtual time, a minute after the folder was written. The folder has no private
// key, and so no certificate of the node either. The test issues one from a new CA, and the node trusts both CAs, as in a rotation.
//
// scripts/promise writes the files of a new release with write_test.go. The databases and the backup are compressed by gzip.
package stored
