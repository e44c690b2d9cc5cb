// Package canvas paints scenes: pictures, names and cards. It is pure.
//
//	scene.Scene + the latest Picture of each tile ─▶ Canvas.Paint ─▶ Picture for the encoder
//
// Pictures arrive in the size of their tiles, so painting a frame is copying rows. Text is drawn once for a scene, with
// golang.org/x/image: its Go fonts are built in and cover Latin, Greek and Cyrillic. Other characters come from the first installed
// font that has them, or are shown as a box. Letters are not joined, so Arabic and Indic names appear in isolated forms.
//
// # Entry points
//
// New and Canvas.Paint.
//
// # Goroutines
//
// None. A Canvas is not safe for concurrent use.
//
// # Units and limits
//
// Pictures are planar YUV 4:2:0 by BT.601 in limited range, as WebRTC's encoders make them. A name has at most maxRunes.
package canvas
