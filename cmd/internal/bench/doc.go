// Package bench has the commands 'meridian bench' and 'meridian chaos': their flags, the servers that they measure, and their result files.
//
// The measurements are in the module's bench directory, and in the packages below this one.
package bench
