package layers

// QualityUnset in Wanted means that the client requested no quality.
const QualityUnset = -1

// Wanted is what a client wants of a source it is subscribed to.
type Wanted struct {
	Disabled      bool
	Width, Height uint32 // displayed size in pixels; 0 is unknown
	Quality       int    // QualityUnset, 0 low, 1 medium, 2 high
	FPS           uint32 // frames per second; 0 is no limit
	Priority      uint32 // 1 has priority when the bandwidth is too low for all sources; 0 is none
}
