// Package siting decides where the regions of a mesh should be (`meridian plan --choose-regions`), and moves the calls of a scenario's
// people to their nearest regions. docs/planning/plan.md#region-placement has the method and its accuracy.
//
//	scenario ──▶ people ─────┐                      ┌─▶ calls by region ─▶ plan.Make ─▶ Choice ─▶ table, picture
//	             people.go   ├─▶ round trips ─▶ sets┘   calls.go           option.go              table.go, figure.go
//	prices ────▶ candidates ─┘   package world  median.go
//	             catalogue.go
//
// # Entry points
//
//   - Choose picks regions, and Assign uses those of the scenario. Both return a plan.Input that has only regions.
//   - ReadRTTs reads the user's measurements, which both take.
//   - Choice.WriteTable and Choice.WriteFigure show the result, and Notes says what a reader must know about a plan's regions.
//
// # Units and limits
//
// Delays are round trips between a person and the nearest region, in milliseconds, and shares are from 0 to 1. The search is a heuristic
// whose result depends only on its input. Its time grows with places × candidates × regions. With some tens of regions the plans of all
// options take longer than the search. The package starts no goroutines.
//
// # References
//
// The problem is that of the p-median (Hakimi 1964). The search exchanges one region at a time (Teitz and Bart 1968), and rates all
// exchanges for a candidate in one pass over the people (Whitaker 1983).
package siting
