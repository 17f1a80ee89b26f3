package samples

import (
	"fmt"
	"time"

	reprise "github.com/reprise-run/reprise"
)

// WordCount counts the words of all files below a directory. It runs an activity for each
// batch of files, and adds up the results.
var WordCount = reprise.NewOrchestrator[WordCountInput, WordCountOutput]("wordcount")

// The activities of [WordCount].
var (
	List       = reprise.NewActivity[string, Listing]("wordcount.list", reprise.Retry(3, time.Second))
	CountBatch = reprise.NewActivity[Batch, BatchResult]("wordcount.count", reprise.Retry(3, time.Second))
)

// Batches is the number of batches, if the directory has enough files.
const Batches = 48

// DefaultTop is the default number of words in the output.
const DefaultTop = 10

type (
	// WordCountInput is the input of [WordCount]. Every node must be able to read the
	// directory. Top is the number of words in the output, by default [DefaultTop].
	// Words with fewer letters than MinLetters do not count.
	WordCountInput struct {
		Dir        string `json:"dir"`
		Top        *int   `json:"top,omitempty"`
		MinLetters int    `json:"minLetters,omitempty"`
	}

	// WordCountOutput is the output of [WordCount]. A word is a sequence of letters, in
	// lower case. Top has the most frequent words first, and words of the same frequency in
	// alphabetical order.
	WordCountOutput struct {
		Files int         `json:"files"`
		Words int64       `json:"words"`
		Top   []WordTotal `json:"top"`
	}

	// WordTotal is the number of occurrences of a word.
	WordTotal struct {
		Word  string `json:"word"`
		Count int64  `json:"count"`
	}

	// Progress is the custom status of [WordCount].
	Progress struct {
		Done  int            `json:"done"`
		Of    int            `json:"of"`    // 0 until the files are listed
		Nodes map[string]int `json:"nodes"` // batches by the node that ran them
	}

	// Listing has the files of each batch, relative to the directory.
	Listing struct {
		Batches [][]string `json:"batches"`
	}

	// Batch is the input of an activity.
	Batch struct {
		Dir        string   `json:"dir"`
		Files      []string `json:"files"`
		MinLetters int      `json:"minLetters,omitempty"`
	}

	// BatchResult is the output of an activity.
	BatchResult struct {
		Node   string `json:"node"`
		Counts Packed `json:"counts"`
	}
)

func wordCount(o *reprise.Orchestration, in WordCountInput) (WordCountOutput, error) {
	top := DefaultTop
	if in.Top != nil {
		top = *in.Top
	}
	if in.Dir == "" || top < 0 {
		return WordCountOutput{}, fmt.Errorf("wordcount needs a directory, and a top that is not negative")
	}
	listing, err := List.Call(o, in.Dir)
	if err != nil {
		return WordCountOutput{}, err
	}
	files := 0
	progress := Progress{Of: len(listing.Batches), Nodes: map[string]int{}}
	var batches []reprise.Future[BatchResult]
	for _, batch := range listing.Batches {
		files += len(batch)
		batches = append(batches, CountBatch.Start(o, Batch{in.Dir, batch, in.MinLetters}))
	}
	totals := Counts{}
	for _, result := range reprise.AsCompleted(o, batches...) {
		if result.Err != nil {
			return WordCountOutput{}, result.Err
		}
		if err := totals.AddPacked(result.Value.Counts); err != nil {
			return WordCountOutput{}, err
		}
		progress.Done++
		progress.Nodes[result.Value.Node]++
		if err := o.SetCustomStatus(progress); err != nil {
			return WordCountOutput{}, err
		}
	}
	return totals.Output(files, top), nil
}
