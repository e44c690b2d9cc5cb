//go:build race

package testneed

const raceDetector = true
