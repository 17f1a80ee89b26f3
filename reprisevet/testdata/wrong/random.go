package wrong

import (
	secret "crypto/rand"
	oldrand "math/rand"
	"math/rand/v2"
	"time"
	standard "uuid"

	"github.com/google/uuid"

	"github.com/reprise-run/reprise"
)

var dice = rand.New(rand.NewPCG(1, 2))

func random(o *reprise.Orchestration) {
	_ = rand.N(6)                            // want `draws random numbers: rand.N; use o.Rand\(\) or o.NewID\(\)`
	_ = oldrand.Intn(6)                      // want `random numbers: rand.Intn`
	_ = secret.Text()                        // want `random numbers: rand.Text`
	_ = uuid.NewString()                     // want `random numbers: uuid.NewString`
	_ = standard.NewV7()                     // want `random numbers: uuid.NewV7`
	_ = dice.IntN(6)                         // want `random numbers: shared generator wrong.dice`
	_ = oldrand.NewSource(time.Now().Unix()) // want `clock`
}

func capturedGenerator() any {
	r := rand.New(rand.NewPCG(1, 2))
	return func(o *reprise.Orchestration) { r.Int() } // want `shared generator r`
}
