package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

// FromWhy returns the wire form of an answer.
func FromWhy(a why.Answer) *reprisev1.WhyResponse {
	m := &reprisev1.WhyResponse{Cycle: a.Cycle, Plan: FromPlan(a.Plan)}
	for _, l := range a.Chain {
		m.Chain = append(m.Chain, &reprisev1.WhyResponse_Link{InstanceId: string(l.Instance), Cause: fromCause(l.Cause), Others: l.Others})
	}
	for _, sentence := range a.Sentences {
		m.Sentences = append(m.Sentences, text(sentence))
	}
	for _, advice := range a.Advice {
		m.Advice = append(m.Advice, &reprisev1.WhyResponse_Advice{Text: advice.Text, Command: advice.Command})
	}
	return m
}

// Why is the inverse of [FromWhy].
func Why(m *reprisev1.WhyResponse) why.Answer {
	a := why.Answer{Cycle: m.GetCycle(), Sentences: m.GetSentences(), Plan: Plan(m.GetPlan())}
	for _, l := range m.GetChain() {
		a.Chain = append(a.Chain, why.Link{Instance: history.InstanceID(l.GetInstanceId()), Cause: cause(l.GetCause()), Others: l.GetOthers()})
	}
	for _, advice := range m.GetAdvice() {
		a.Advice = append(a.Advice, why.Advice{Text: advice.GetText(), Command: advice.GetCommand()})
	}
	return a
}
