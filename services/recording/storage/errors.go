package storage

import "errors"

// The errors of a storage. They come wrapped in a text that names the place and the way out.
var (
	// ErrCredentials: there are no credentials, they are wrong, or they lack a permission. Also a folder that this user may not use.
	ErrCredentials = errors.New("the storage refuses access")
	// ErrRegion: the bucket is in another region than the configured one.
	ErrRegion = errors.New("the bucket is in another region")
	// ErrNoBucket: the bucket does not exist.
	ErrNoBucket = errors.New("the bucket does not exist")
	// ErrFull: the storage is full, or a disk has only its reserve left.
	ErrFull = errors.New("no space for recordings")
	// ErrUnavailable: the storage does not answer, or fails for another reason.
	ErrUnavailable = errors.New("the storage is unavailable")
	// ErrKey: the file is encrypted, and Config.Key is missing or another one.
	ErrKey = errors.New("the key does not fit")
	// ErrDamaged: a file in the storage was changed or cut after it was written.
	ErrDamaged = errors.New("the file is damaged")
	// ErrName: a name is not relative and clean, or leads out of the folder.
	ErrName = errors.New("invalid name")
)

// errChanged: an object was replaced after we had looked at it.
var errChanged = errors.New("the file was replaced while it was in use: open it again")
