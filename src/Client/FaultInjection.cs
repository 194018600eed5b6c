using Membership.V1;

namespace Membership.Client;

/// <summary>Injects faults into one daemon for demonstrations and tests. Do not use in production code.</summary>
/// <remarks>
/// Every call fails with <see cref="MembershipReason.Unsupported"/> unless the daemon was started with <c>--allow-fault-injection</c>.
/// </remarks>
/// <example>
/// <code>
/// await client.Faults.SetAsync([new Fault { Peer = 2, Loss = 1.0 }], cancellationToken); // drop all packets to and from node 2
/// await client.Faults.ClearAsync(cancellationToken);
/// </code>
/// </example>
public sealed class FaultInjection
{
    private readonly FaultService.FaultServiceClient _service;
    private readonly MembershipClient _client;

    internal FaultInjection(FaultService.FaultServiceClient service, MembershipClient client)
    {
        _service = service;
        _client = client;
    }

    /// <summary>Replaces all of the daemon's injected faults with the given ones.</summary>
    public async Task SetAsync(IEnumerable<Fault> faults, CancellationToken cancellationToken = default)
    {
        var request = new SetFaultsRequest { Faults = { faults } };
        await _client.CallAsync("Setting faults", call => _service.SetFaultsAsync(request, call), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes all injected faults of the daemon.</summary>
    public Task ClearAsync(CancellationToken cancellationToken = default) => SetAsync([], cancellationToken);

    /// <summary>
    /// Pauses the daemon's ring thread to simulate a stalled node. Returns as soon as the daemon has accepted the request.
    /// </summary>
    /// <param name="duration">The length of the pause, from 1 ms to 600 s.</param>
    public async Task FreezeAsync(TimeSpan duration, CancellationToken cancellationToken = default)
    {
        var request = new FreezeRequest { DurationMs = (long)duration.TotalMilliseconds };
        await _client.CallAsync("Freezing the ring", call => _service.FreezeAsync(request, call), cancellationToken).ConfigureAwait(false);
    }
}
