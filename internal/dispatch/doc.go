// Package dispatch describes which agents belong in a room, and what has become of the jobs that they got. The owner of the room keeps this as
// text in the room's record (mesh.Room.Agents), so that it survives the owner.
//
// # Units and limits
//
// A room has at most MaxDispatches, of MaxBytes without their jobs. The text is JSON with a version: fields are added,
// never changed.
package dispatch
