// Package hls writes and serves HLS in fragmented MP4, for a CDN to carry. One directory has all files of a broadcast:
//
//	live.m3u8, 720p.m3u8           the multivariant playlist, and a sliding window for each rendition
//	index.m3u8, 720p-all.m3u8      the same for the whole broadcast, written at its end
//	720p_RUN.mp4                   an initialization section
//	720p_RUN_00012.m4s             a segment with video and audio, numbered by its time in the recording
//	owner.json, state.json         who writes, and what has been published; they are not served
//	state-NODE.json                the state of a node with a disk of its own, whose segments were copied here
//
// A run is the work of one composer. Its random name is in those of its files, so no name ever has other bytes. A successor writes owner.json,
// which its predecessor reads before each change of the playlists, and goes on from state.json after a discontinuity. One that lacks the state,
// because it is on another node's disk, chooses sequence numbers that no predecessor can have reached (state.go).
//
// # Entry points
//
// Writing: Ladder, NewVideoTrack, NewAudioTrack, Claim and its Publisher; CopyName; Join.
// Serving: Cache, Warmer, CacheControl, Served, Newest, NextSequence, WithEnd.
//
// # Goroutines
//
// A Publisher has one for each file while it stores them. A Cache has one for each value that is being loaded, for at most loadTimeout.
//
// # Units and limits
//
// Bit rates are bit/s unless a name says otherwise. The work for a segment, and the size of the state, do not depend on the number of earlier
// segments. A predecessor that stalls between its look at owner.json and its write can put back one older playlist until the next segment.
//
// # References
//
// RFC 8216 (HLS), ISO/IEC 14496-12 (fragments), RFC 6381 §3.3 (codecs), RFC 9111 (caching), RFC 5861 (stale responses), RFC 8246 (immutable).
package hls
