//go:build long

package helm

// This file has the fields of Kubernetes' objects that the tests read.

type metadata struct {
	Name, Namespace, UID, DeletionTimestamp string
	Generation                              int
	Labels, Annotations                     map[string]string
}

type object struct{ Metadata metadata }

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName                      string
		HostNetwork                   bool
		TerminationGracePeriodSeconds int
		SecurityContext               struct {
			RunAsUser, RunAsGroup, FSGroup int
			Sysctls                        []struct{ Name, Value string }
		}
		Containers []containerSpec
		Volumes    []volume
	}
}

type containerSpec struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     *struct{ FieldPath string }
			SecretKeyRef *struct {
				Name, Key string
				Optional  bool
			}
		}
	}
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Ports   []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts []struct{ Name, MountPath, SubPath, SubPathExpr string }
	Lifecycle    struct {
		PreStop struct{ Exec struct{ Command []string } }
	}
	ReadinessProbe probe
	LivenessProbe  probe
}

type probe struct {
	HTTPGet                         struct{ Scheme, Port, Path string }
	PeriodSeconds, FailureThreshold int
}

type volume struct {
	Name      string
	ConfigMap *struct{ Name string }
	Secret    *struct {
		SecretName  string
		DefaultMode uint32
	}
	PersistentVolumeClaim *struct{ ClaimName string }
}

type secret struct{ Data map[string][]byte }

type configMap struct{ Data map[string]string }

type service struct {
	Metadata metadata
	Spec     struct {
		Type, ClusterIP, LoadBalancerIP, LoadBalancerClass, ExternalTrafficPolicy string
		LoadBalancerSourceRanges                                                  []string
		HealthCheckNodePort                                                       int
		Ports                                                                     []servicePort
	}
	Status struct {
		LoadBalancer struct{ Ingress []struct{ IP string } }
	}
}

type servicePort struct {
	Name, Protocol string
	Port           int
}

type endpointSlice struct {
	Metadata  metadata
	Endpoints []struct {
		Addresses  []string
		Hostname   string
		Conditions struct{ Ready, Terminating bool }
	}
}

type ingress struct {
	Metadata metadata
	Spec     struct {
		TLS   []struct{ SecretName string }
		Rules []struct {
			Host string
			HTTP struct {
				Paths []struct {
					Backend struct {
						Service struct {
							Name string
							Port struct{ Name string }
						}
					}
				}
			}
		}
	}
}

type statefulSet struct {
	Metadata metadata
	Status   struct {
		ObservedGeneration, Replicas, ReadyReplicas, UpdatedReplicas int
		UpdateRevision                                               string
	}
}
