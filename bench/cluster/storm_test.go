package main

import "testing"

func TestTheLineFitsTheStorms(t *testing.T) {
	// A device costs 1000 microseconds, and 20 more for each node. The observer does not count.
	var all []*storm
	for _, nodes := range []int{3, 5, 9} {
		micros := make([]float64, nodes+1)
		for i := range micros {
			micros[i] = 20
		}
		micros[0] += 1000
		all = append(all, &storm{nodes: nodes, connectMicros: micros})
	}
	base, perNode := fitLine(all)
	if base < 999.9 || base > 1000.1 || perNode < 19.9 || perNode > 20.1 {
		t.Errorf("got %v, and %v for each node", base, perNode)
	}
}

func TestAFurtherNodeCostsWhatTheLargestClusterCostsItsObserver(t *testing.T) {
	total, foreign := largestOf([]*storm{
		{nodes: 2, connectMicros: []float64{400, 100, 50}},
		{nodes: 3, connectMicros: []float64{500, 100, 100, 10}},
		{nodes: 3, connectMicros: []float64{700, 100, 100, 20}},
	})
	if total != 800 || foreign != 15 {
		t.Errorf("got %v, and %v for a foreign device", total, foreign)
	}
}
