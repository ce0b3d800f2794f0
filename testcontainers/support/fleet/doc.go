// Package fleet drives real likectl processes in tests.
//
//	likectl := fleet.Program{Bin: fleet.Build(t)}
//	server := likectl.Serve(t, "--data", data)
//	api := fleet.Client{Token: likectl.ServiceToken(t, data)}
//	response, err := api.Send(ctx, "GET", server.URL+"/v1/count?item_type=post&item_id=1", "")
//
// [Await] waits for a condition, [Traffic] runs clients in the background, and a [Record] keeps their outcomes.
// Each suite has its own settings, time limits and oracle, because each checks different promises.
//
// The backends come from the parent package. This one does not import it, so tests of embedded servers need not
// link Docker's client.
package fleet
