// Package plan has the command 'meridian plan', around the capacity model of bench/plan.
//
// Package observed derives a scenario from a running mesh, siting chooses regions, and tfconfig writes the Terraform configuration.
package plan
