// Package project describes the applications that share a mesh. Each has its own API keys, limits and settings, and its own names for rooms and users.
//
//	registry ── Store ──▶ Table ── Current ──▶ Set ── Get ──▶ Project
//	                        └───── Watch: parts that keep something for each project
//
// The default project is always there. Its first keys, its webhooks, push credentials, identity provider and retention are those of the
// configuration files. No other project inherits any of these but the retention.
//
// # Entry points
//
// [NewTable], [Table.Current], [Table.Watch]; [Set.Get], [Set.Admit]. [Manager] is what changes projects.
//
// # Goroutines
//
// None. A Set and its projects are never changed, so anybody may keep and read them.
//
// # Units and limits
//
// A mesh has at most [Max] projects, each with [MaxKeys] keys and [MaxWebhooks] receivers. The ID of a deleted project is not given again.
package project
