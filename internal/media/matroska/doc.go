// Package matroska writes and reads Matroska and WebM as a stream: without seeking, an index or the segment's size.
//
// # Entry points
//
// [Writer] writes one track, for recordings and for ffmpeg's input. [Reader] reads any number of tracks, from a file
// that grows or from a stranger's server.
//
// # Libraries
//
// ebml-go writes the header and splits laced blocks. Its Marshal reflects, allocates and copies several times for each
// block, and its Unmarshal allocates whatever size an element claims. So clusters are written, and elements read, here.
//
// # References
//
// RFC 9559 (Matroska), RFC 8794 (EBML), https://www.matroska.org/technical/codec_specs.html (codec mappings).
package matroska
