using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Predicts the effect of failures and operator commands by running the cluster's own logic on a copy of its state. Nothing is changed.
/// </summary>
/// <example>
/// <code>
/// var then = await client.WhatIf.SimulateAsync([new Supposition { Power = 1 }], cancellationToken);
/// Console.WriteLine(then.Quorate ? $"{then.Changes.Count} services move" : "everything stops");
/// </code>
/// </example>
public sealed class WhatIfClient
{
    private readonly WhatIfService.WhatIfServiceClient _service;
    private readonly MembershipClient _client;

    internal WhatIfClient(WhatIfService.WhatIfServiceClient service, MembershipClient client)
    {
        _service = service;
        _client = client;
    }

    /// <summary>
    /// Simulates a scenario. Failures and returning nodes are applied together, followed by operator commands in the given order.
    /// </summary>
    /// <param name="suppositions">The events of the scenario. At least one is required.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    public Task<SimulateResponse> SimulateAsync(IEnumerable<Supposition> suppositions, CancellationToken cancellationToken = default) =>
        _client.CallAsync(
            "Asking what if", call => _service.SimulateAsync(new SimulateRequest { Suppositions = { suppositions } }, call),
            cancellationToken);
}
