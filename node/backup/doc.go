// Package backup writes what a mesh stores into one archive, and puts it back into empty nodes.
//
//	meridian backup ◀── HTTP ── the asked node ◀── the cluster ── each other node
//	  adds the keys of            adds the rooms, and               its data folder, its database,
//	  its own machine             what it has itself                a storage that it reaches
//
// Each of these streams is an archive of the same format (archive.go), which its reader checks and passes on without storing it. folder.go says
// what becomes of each file in a data folder. Private keys are read only by [AddMachine] and [FromDisk], from the disk of the calling process.
//
// A mesh that names no storage keeps scheduled backups on its nodes (onnodes.go). A restore can give one node the data
// of all (heir.go), and holds the operators that it brings back (revived.go).
//
// # Entry points
//
// In a node: [New], [Service.Write], [Service.Run], [NewScheduler], [CheckFinished].
// In a command: [OpenRepository], [Decrypt], [AddMachine], [FromDisk], [Verify], [Restore].
//
// # Goroutines
//
// Service.Run reopens the rooms of a restore. Scheduler.Run has two more during a backup. Other nodes are answered in goroutines of the cluster.
//
// # Units and limits
//
// Parts are read one after the other, each with at most 1 MiB on its way between two nodes, which leaves the path to the media. Memory does not
// grow with the size of the database or of a file, but holds the list of the rooms, and the names of the files in one storage.
package backup
