using System.Runtime.CompilerServices;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Controls fencing (STONITH), by which the cluster powers off a node so that its exclusive resources can safely start elsewhere.
/// </summary>
/// <remarks>
/// A change returns once it is committed in the total order; use <see cref="WatchAsync"/> to see when the node is off. Calls fail with
/// <see cref="MembershipReason.NotPossibleNow"/> if there is no quorum or the node has no fence device.
/// </remarks>
/// <example>
/// <code>
/// foreach (var machine in (await client.Fencing.ListAsync(cancellationToken)).Machines)
/// {
///     Console.WriteLine($"{machine.Name}: {machine.State}, {machine.Reach.Count(reach => reach.Answers)} nodes can fence it");
/// }
/// </code>
/// </example>
public sealed class FencingClient
{
    private readonly FencingService.FencingServiceClient _service;
    private readonly MembershipClient _client;

    internal FencingClient(FencingService.FencingServiceClient service, MembershipClient client)
    {
        _service = service;
        _client = client;
    }

    /// <summary>Gets the power state of all nodes as currently known to the daemon.</summary>
    public async Task<MachineTable> ListAsync(CancellationToken cancellationToken = default)
    {
        var response = await _client
            .CallAsync("Reading the machines", call => _service.GetMachinesAsync(new GetMachinesRequest(), call), cancellationToken)
            .ConfigureAwait(false);
        return response.Table ?? new MachineTable();
    }

    /// <summary>
    /// Streams the power state of all nodes, initially and after each change. Reconnects automatically. A slow reader receives only the
    /// latest state.
    /// </summary>
    public async IAsyncEnumerable<MachineTable> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var responses = _client.StreamAsync(
            "Watching machines", cancel => _service.WatchMachines(new WatchMachinesRequest(), cancellationToken: cancel),
            cancellationToken);
        await foreach (var response in responses.ConfigureAwait(false))
        {
            if (response.Table is { } table) yield return table;
        }
    }

    /// <summary>
    /// Queries a node's fence devices for its power status from the connected node, without changing anything. Devices can be slow, so use
    /// a longer <see cref="MembershipClientOptions.CallTimeout"/>.
    /// </summary>
    /// <param name="node">The id of the node whose fence devices to test.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    public Task<TestMachineResponse> TestAsync(uint node, CancellationToken cancellationToken = default) =>
        _client.CallAsync(
            "Testing power devices", call => _service.TestMachineAsync(new TestMachineRequest { Node = node }, call), cancellationToken);

    /// <summary>
    /// Fences (powers off) a node after its movable resources have moved away. The node stays off until <see cref="SwitchOnAsync"/> is
    /// called or it is started manually.
    /// </summary>
    /// <returns>The power state of all nodes immediately after the request is committed.</returns>
    public Task<MachineTable> SwitchOffAsync(uint node, CancellationToken cancellationToken = default) =>
        SwitchAsync(node, false, cancellationToken);

    /// <summary>Powers a node on again, or cancels a pending power-off.</summary>
    /// <returns>The power state of all nodes immediately after the request is committed.</returns>
    public Task<MachineTable> SwitchOnAsync(uint node, CancellationToken cancellationToken = default) =>
        SwitchAsync(node, true, cancellationToken);

    /// <summary>
    /// Has a node fenced unless its copy of a clone is known to be stopped, and returns once either is proved. That can take any time, so
    /// use an infinite <see cref="MembershipClientOptions.CallTimeout"/>.
    /// </summary>
    /// <param name="node">The id of the node with which the caller has lost contact.</param>
    /// <param name="resource">The name of the clone.</param>
    /// <param name="cancellationToken">Withdraws the request. A fencing operation that has begun is completed.</param>
    public async Task<FencingEvidence> RequestAsync(uint node, string resource, CancellationToken cancellationToken = default)
    {
        var request = new RequestFencingRequest { Node = node, Resource = resource };
        var response = await _client
            .CallAsync("Requesting fencing", call => _service.RequestFencingAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Evidence;
    }

    /// <summary>Gets the fencing operations that the connected node has seen, newest first.</summary>
    public async Task<IReadOnlyList<SwitchedOff>> GetHistoryAsync(CancellationToken cancellationToken = default) =>
        (await _client
            .CallAsync(
                "Reading what was switched off", call => _service.GetFencingHistoryAsync(new GetFencingHistoryRequest(), call),
                cancellationToken)
            .ConfigureAwait(false)).Events;

    private async Task<MachineTable> SwitchAsync(uint node, bool on, CancellationToken cancellationToken)
    {
        var request = new SwitchMachineRequest { Node = node, On = on };
        var response = await _client
            .CallAsync(
                on ? "Switching a machine on" : "Switching a machine off", call => _service.SwitchMachineAsync(request, call),
                cancellationToken)
            .ConfigureAwait(false);
        return response.Table ?? new MachineTable();
    }
}
