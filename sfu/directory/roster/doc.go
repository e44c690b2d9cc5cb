// Package roster contains the participants of a room, by node. It is the directory's only list of participants. It has no goroutines or locks:
// the room that owns a Roster serialises all calls.
package roster
