//go:build !race

package testneed

const raceDetector = false
