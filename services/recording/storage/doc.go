// Package storage keeps recordings in a folder or in a bucket of S3, brings them there while they are written, and reads them while they
// grow.
//
//	Write ─▶ encrypt ─▶ spool on the local disk ─┬─▶ folder on the same file system: a hard link
//	                                             ├─▶ other folder: new bytes, each second
//	                                             └─▶ bucket: a slice with the new bytes of all files, each second,
//	                                                 and parts of 5 MiB, which become the object when the file is closed
//
// # Entry points
//
// Writers: NewSpool, Spool.Renew, Spool.Run, Spool.Begin, Upload.Create. A file stays in the spool until it is whole in the storage. If
// the process is killed, the next Run finishes it. If the machine is lost, Store.Salvage makes whole files of what has arrived.
//
// Whole files: Store.Put, Store.PutCached, Store.Create, Store.BeginningWith, Store.Remove.
// Copies that stay encrypted: Store.OpenStored, Store.ReadStored, Store.PutStored, Store.ExtendStored.
// Replacing the key: Store.NeedsOldKey, Store.Rekey.
//
// Readers: Open, Store.Below, Store.List, Store.Open. To read a growing file, call File.Refresh, which
// costs the same after ten hours as after ten seconds. Keep one Store for all files, because they share
// requests through it.
//
// # Goroutines
//
// Spool.Run has one per Upload, until that is done. For a bucket it has a second, which starts up to four more while it sends parts.
// Every access to a folder has a goroutine of its own, at most 64 per Store; if a mount hangs, it is left behind when its context ends.
// Store.Salvage has up to eight.
//
// # Units and limits
//
// Bytes arrive within Config.UploadInterval and the time of one request. A hard link is synced when its file is closed, so a power
// failure takes what the system had not yet written. A bucket gets every byte twice, and holds it twice until the Upload is done.
// Write, Put and the copies into a folder stop with ErrFull where package disk says "almost full". An Upload has at most 2048 files that
// are not whole. Names have at most 700 bytes. A request that stalls is given up after 15 s, and uploads retry at least every 5 s, for
// ever.
//
// Writes go through the page cache. For a call of six, O_DIRECT takes two to three times the processor time, and RWF_DONTCACHE twice.
//
// The parts of an object have one size. A growing file that passes 48 GiB is sent again from the spool, in larger parts.
//
// In a bucket, Salvage and the first reading of a growing video cost about one request for each second of it.
//
// Encryption hides content, not names or sizes. It detects changes within a file, and a missing end of a whole one. It does not bind a
// file to its name, and files without encryption stay readable: whoever can write to the storage can swap whole files. The spool
// holds the bucket's credentials, but not the key.
//
// # References
//
// minio-go signs and sends the requests: it is made for all services that speak S3, and is one module. Its own uploads need to know a
// file's end, so only its single calls are used. The format of encrypted files is ours, from the standard library's AES-GCM (NIST SP
// 800-38D, §8.2.1), HKDF (RFC 5869) and HMAC. The formats of age, minio/sio and Tink have chunks of one size, of which only the last may
// be shorter: a microphone would wait 16 s for 64 KiB to fill, and that time would be lost with its node.
//
// Amazon S3 API Reference: PutObject, GetObject, ListObjectsV2, DeleteObjects, CreateMultipartUpload, UploadPart,
// CompleteMultipartUpload, AbortMultipartUpload, ListMultipartUploads. Reads and listings must see earlier writes ("Amazon S3 data
// consistency model"), and listings must be sorted, which rules out directory buckets.
package storage
