// Package report answers an operator's questions about sessions. Its types are the JSON of /v1/sessions and of the routes below it.
//
//	question ──▶ the room's legs ──▶ a window, and the sessions that fit the limits ──▶ their blocks ──▶ verdict.Judge ──▶ answer
//
// # Entry points
//
// [New] takes the function that asks the database. [Reader.List] finds sessions, [Reader.Room] reports on a room, [Reader.Session] on one session,
// and [Reader.OverviewOf] says what got worse. answers.go has their results.
//
// # Goroutines
//
// Up to eight while a call asks about several projects. Callers pass the time.
// A Reader is safe for concurrent use. It makes two reports or overviews at once, and a further one waits for up to
// three seconds. Only the default project gets both.
//
// # Units and limits
//
// A page has at most 200 sessions. With a Filter it examines at most 2,000 legs.
// A report covers at most 12 hours. Of the 5,000 latest legs in them it reads at most 200 sessions, with 200 hours
// between them, and shows 20,000 events. A list of an overview has at most 50 rows, and one for the rest; that of projects has all.
package report
