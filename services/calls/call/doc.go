// Package call has the rules of one call: who is invited, who answered first, and what ends when. It is pure: every change is told the time.
//
//	call        ringing ──▶ active ──▶ ended
//	               └──────────────────────┘
//	invitation  ringing ──▶ accepted · declined · missed · cancelled        busy: it never rang
//	            waiting ──▶ accepted · declined · cancelled                 of somebody who came by a link
//
// # Entry points
//
// [Start], [StartMeeting], and the methods of [Call] that change it. A change that is refused returns an error and changes nothing. [Call.Events] derives
// from a call what a user's devices have to be told, so every node that has the call tells the same. [Call.Milestones] does that for the backend.
//
// # Units and limits
//
// A call has at most [MaxUsers] users, and [MaxWaiting] people who wait. Times are in UTC, to the millisecond.
package call
