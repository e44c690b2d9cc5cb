// Package tfconfig turns a plan into a Terraform configuration that uses the modules of terraform/modules (`meridian plan --terraform`).
//
//	plan.Plan ──▶ Mesh: nodes, edges, voters ──▶ quotas ──▶ main.tf ──▶ folder
//	              mesh.go, stores.go             quota.go   hcl.go      folder.go
//
// Package plan decides and prices the machines and stores. This one checks and writes them, and adds nothing that costs money.
//
// # Entry points
//
// New returns the Mesh of a plan, or why it cannot be deployed. Prepare checks a folder and changes nothing, and Config.Write writes
// it. Config.NextSteps is the text for the user.
//
// # Units and limits
//
// The package knows the clouds aws, gcp and hetzner, and machines with amd64. It asks no cloud, so quotas are defaults or what the user
// states. The package starts no goroutines.
package tfconfig
