//go:build long

package httpapi_test

import "github.com/reprise-run/reprise/history"

func testWithdrawal(a apiClient) {
	a.want("POST /releases/%20/withdrawal", 400, "…")
	a.want("POST /releases/shop%2Fv2/withdrawal?taskHub=shop", 404, "…")
	if err := a.node.Hubs().SetCanary(a.t.Context(), "shop", history.Canary{Release: "shop/v2"}); err != nil {
		a.t.Fatal(err)
	}
	a.want("POST /releases/shop%2Fv2%0A/withdrawal?taskHub=shop", 202, "")
	if all := must(a.node.Hubs().Releases(a.t.Context(), "shop")).All; len(all) != 1 || all[0].Release != "shop/v2" || !all[0].Withdrawn {
		a.t.Errorf("after the withdrawal: %+v", all)
	}
	a.want("POST /releases/%20/move", 400, "…")
	a.want("POST /releases/shop%2Fv2/move?taskHub=shop", 202, "")
	a.want("DELETE /releases/shop%2Fv2/withdrawal?taskHub=shop", 202, "")
	if all := must(a.node.Hubs().Releases(a.t.Context(), "shop")).All; len(all) != 1 || all[0].Withdrawn {
		a.t.Errorf("after its end: %+v", all)
	}
}
