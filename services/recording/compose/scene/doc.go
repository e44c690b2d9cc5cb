// Package scene decides from the timeline of a recording what is seen and heard at each moment. It is pure.
//
//	events of each leg ─▶ Direct ─▶ Plan: scenes, each with its tiles and the files that sound
//
// A leg counts from its first event to its last. Where legs overlap, the later leg's file of a source replaces the earlier leg's, so
// that nobody is seen or heard twice. A participant whose latest answer in any leg is no is neither seen nor heard. A member of the
// audience is heard, and has a tile only while showing a picture.
//
// # Entry points
//
// ParseLayout · Direct and Plan.Index · Sizes.
//
// # Goroutines
//
// None. A Plan does not change.
//
// # Units and limits
//
// Places are in pixels, and even. MaxGridTiles and MaxStrip bound what is shown, and MaxSounds what is heard; the latest speakers come
// first. The speaker changes at most every speakerHold.
package scene
