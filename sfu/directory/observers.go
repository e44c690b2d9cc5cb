package directory

// Observers passes every event to several functions, in order. Each keeps to the contract of Deps.Observe. They are added before Run.
type Observers []func(Event)

// Add adds a function.
func (o *Observers) Add(f func(Event)) { *o = append(*o, f) }

// Observe is a Deps.Observe.
func (o *Observers) Observe(e Event) {
	for _, f := range *o {
		f(e)
	}
}
