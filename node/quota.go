package node

import "github.com/meridian-sfu/meridian/internal/mesh"

// admitRequest returns a *project.Refusal if a request to an API is not served for the sake of its project.
func (n *Node) admitRequest(id mesh.Project) error { return n.projects.Current().Admit(id) }
