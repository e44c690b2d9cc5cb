// Package wire implements the format of the frames that the directories of two nodes exchange: their limits, and the conversion of their records
// from and to those of package mesh.
//
// # Entry points
//
//   - [Check]: a frame that was received, or a request or a response in one.
//   - EncodeX and DecodeX for participants, rooms, permissions and data messages.
//
// # References
//
// proto/meridian/directory/v1.
package wire
