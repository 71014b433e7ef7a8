package flowfile

import (
	"fmt"
	"maps"
	"slices"
)

// Exporter is an action that keeps a metric for Prometheus.
type Exporter interface {
	// Definition returns the name of the metric, and a text with its kind and its labels.
	Definition() (name, shape string)
}

// Metrics has the metrics of some flows, by their names. One name has one kind and one set of
// labels.
type Metrics map[string]metricDefinition

type metricDefinition struct{ flow, shape string }

// Add adds the metrics of a flow. It returns an error if one of them is defined differently.
func (all Metrics) Add(flow string, f *Flow) error {
	for _, a := range f.AllActions() {
		if err := all.addAction(flow, a); err != nil {
			return err
		}
	}
	return nil
}

func (all Metrics) addAction(flow string, a *Action) error {
	exporter, ok := a.Action.(Exporter)
	if !ok {
		return nil
	}
	name, shape := exporter.Definition()
	first, known := all[name]
	if !known {
		all[name] = metricDefinition{flow, shape}
	} else if first.shape != shape {
		return fmt.Errorf("%s is %s here, but %s in the flow %s: make them equal, or choose "+
			"another name", name, shape, first.shape, first.flow)
	}
	return nil
}

// AllActions returns the actions of the flow, and then its error action if it has one.
func (f *Flow) AllActions() []*Action {
	if f.Failed == nil {
		return f.Actions
	}
	return append(slices.Clip(f.Actions), f.Failed)
}

// checkMetrics reports each action that defines a metric differently than an earlier one.
func (r *reader) checkMetrics() {
	all := make(Metrics)
	for name, f := range r.base.Flows {
		_ = all.Add(name, f) // That file has no mistakes.
	}
	for _, name := range slices.Sorted(maps.Keys(r.file.Flows)) {
		f := r.file.Flows[name]
		for i, a := range f.AllActions() {
			table := fmt.Sprintf("flow.%s.action#%d", name, i+1)
			if a == f.Failed {
				table = "flow." + name + ".error_action"
			}
			if err := all.addAction(name, a); err != nil {
				r.wrong(r.lines.of(table+".metric"), "metric", "%v", err)
			}
		}
	}
}
