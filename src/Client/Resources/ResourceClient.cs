using System.Runtime.CompilerServices;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Inspects, controls and serves resources: services that the cluster runs on exactly one node and fails over when that node is lost.
/// </summary>
/// <remarks>
/// A change returns once it is committed in the total order; use <see cref="WaitAsync"/> to wait until the resource reaches its target.
/// Calls fail with <see cref="MembershipReason.NotFound"/> if the resource or node is not configured, and with
/// <see cref="MembershipReason.NotPossibleNow"/> if, for example, there is no quorum.
/// </remarks>
/// <example>
/// <code>
/// var change = await client.Resources.MoveAsync("web-ip", node: 2, cancellationToken);
/// var status = await client.Resources.WaitAsync(change, cancellationToken);
/// Console.WriteLine($"{status.Name} is {status.State} on node {status.Owner}: {status.Reason}");
/// </code>
/// </example>
public sealed class ResourceClient : IResourceClient
{
    private readonly ResourceService.ResourceServiceClient _service;
    private readonly MembershipClient _client;

    internal ResourceClient(ResourceService.ResourceServiceClient service, MembershipClient client)
    {
        _service = service;
        _client = client;
    }

    /// <inheritdoc/>
    public async Task<ClusterResource> GetAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return (await GetAllAsync(cancellationToken).ConfigureAwait(false)).FirstOrDefault(resource => resource.Name == name)
            ?? throw new MembershipException(MembershipReason.NotFound, $"Reading {name}: no resource or copy has this name.");
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<ClusterResource>> GetAllAsync(CancellationToken cancellationToken = default) =>
        ClusterResource.FromProto(await ListAsync(cancellationToken).ConfigureAwait(false));

    /// <inheritdoc/>
    public IAsyncEnumerable<IReadOnlyList<ClusterResource>> WatchAllAsync(CancellationToken cancellationToken = default) =>
        _client.WatchStateAsync(
            "Watching resources", cancel => _service.WatchResources(new WatchResourcesRequest(), cancellationToken: cancel),
            static response => response.Table is { } table ? ClusterResource.FromProto(table) : null,
            static last => [.. last.Select(each => each with { Phase = ResourcePhase.Unknown, Reason = "the daemon is unreachable" })],
            cancellationToken);

    /// <summary>Gets all resources as currently known to the daemon, and the nodes on which they may run.</summary>
    /// <remarks>
    /// A node with <see cref="ResourceNode.KeeperMissing"/> cannot start resources until its membership-keeper is started. A node with
    /// <see cref="ResourceNode.SectionDiffers"/> has a <c>resources</c> section that differs from the active one; a section takes effect
    /// when it is identical on all members.
    /// </remarks>
    public async Task<ResourceTable> ListAsync(CancellationToken cancellationToken = default)
    {
        var response = await _client
            .CallAsync("Reading the resources", call => _service.GetResourcesAsync(new GetResourcesRequest(), call), cancellationToken)
            .ConfigureAwait(false);
        return response.Table ?? new ResourceTable();
    }

    /// <summary>Streams the current resource table, then the new table after each change. Reconnects automatically.</summary>
    /// <remarks>
    /// A slow reader receives only the latest table. After a reconnect the current table is sent again, even if nothing changed.
    /// </remarks>
    public async IAsyncEnumerable<ResourceTable> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var responses = _client.StreamAsync(
            "Watching resources", cancel => _service.WatchResources(new WatchResourcesRequest(), cancellationToken: cancel),
            cancellationToken);
        await foreach (var response in responses.ConfigureAwait(false))
        {
            if (response.Table is { } table) yield return table;
        }
    }

    /// <summary>Moves a resource to a node and makes that node its preferred location.</summary>
    /// <remarks>
    /// Resources that are tied by <c>with</c> move as a group, whichever member is named. The response lists the other members in
    /// <see cref="ActOnResourceResponse.Companions"/>.
    /// </remarks>
    /// <param name="name">The name of the resource.</param>
    /// <param name="node">The target node's id, or 0 to end an earlier move, so that the usual placement applies again.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the change.</param>
    public Task<ActOnResourceResponse> MoveAsync(string name, uint node, CancellationToken cancellationToken = default) =>
        ActAsync("Moving", name, ResourceAction.Move, node, cancellationToken);

    /// <summary>Allows a resource to run again after <see cref="StopAsync"/>.</summary>
    public Task<ActOnResourceResponse> StartAsync(string name, CancellationToken cancellationToken = default) =>
        ActAsync("Starting", name, ResourceAction.Start, 0, cancellationToken);

    /// <summary>
    /// Starts an exclusive resource without waiting for some nodes to be probed for a running copy. The caller confirms that neither the
    /// resource nor any resource that runs with it is running on those nodes. If one is, it will run twice (split brain).
    /// </summary>
    /// <remarks>Needs the admin role.</remarks>
    /// <param name="name">The name of the resource.</param>
    /// <param name="nodes">The ids of the nodes whose probe to skip; see <see cref="ResourceStatus.AwaitedProbes"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. Some of the probes may have been skipped by then.</param>
    public async Task<ActOnResourceResponse> StartWithoutAsync(
        string name, IEnumerable<uint> nodes, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(nodes);
        var request = new StartResourceWithoutRequest { Name = name, Nodes = { nodes } };
        var response = await _client
            .CallAsync($"Starting {name}", call => _service.StartResourceWithoutAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Change ?? new ActOnResourceResponse();
    }

    /// <summary>
    /// Confirms that a resource is not running on a member, although its stop has failed there or its probe cannot tell. If it is running,
    /// it may run twice (split brain).
    /// </summary>
    /// <remarks>
    /// Needs the admin role. Fails with <see cref="MembershipReason.NotPossibleNow"/> if nothing is in doubt or the node is not a member.
    /// </remarks>
    /// <param name="name">The name of the resource. The name of a clone selects its copy on the node.</param>
    /// <param name="node">The id of the node.</param>
    /// <param name="cancellationToken">Cancels the wait. The confirmation may have been recorded by then.</param>
    public async Task<ActOnResourceResponse> ConfirmStoppedAsync(string name, uint node, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var request = new ConfirmResourceStoppedRequest { Name = name, Node = node };
        var response = await _client
            .CallAsync($"Confirming the stop of {name}", call => _service.ConfirmResourceStoppedAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Change ?? new ActOnResourceResponse();
    }

    /// <summary>Makes the copy on a node the first primary of a resource with replicated data.</summary>
    /// <remarks>
    /// Needs the admin role. <see cref="WaitAsync"/> waits for the primary. Fails with <see cref="MembershipReason.NotPossibleNow"/> if
    /// the resource has been promoted before, or if another copy may have more data. Use <see cref="MoveAsync"/> for a switchover.
    /// </remarks>
    public Task<ActOnResourceResponse> PromoteAsync(string name, uint node, CancellationToken cancellationToken = default) =>
        PromoteAsync(new PromoteCopyRequest { Name = name, Node = node }, cancellationToken);

    /// <summary>
    /// Makes the copy on a node the primary although it may lack acknowledged writes, which are then lost. The other copies count as
    /// diverged until they are rebuilt, and absent nodes must stay off until they can reach the others.
    /// </summary>
    /// <remarks>Needs the admin role. <see cref="WaitAsync"/> waits for the primary.</remarks>
    public Task<ActOnResourceResponse> PromoteLosingWritesAsync(string name, uint node, CancellationToken cancellationToken = default) =>
        PromoteAsync(new PromoteCopyRequest { Name = name, Node = node, LoseWrites = true }, cancellationToken);

    /// <summary>
    /// Makes an in-sync copy the primary while the cluster waits for absent nodes that may have continued without it. The caller states
    /// that they have not. Their copies follow when they return, or count as diverged if the statement was false.
    /// </summary>
    /// <remarks>Needs the admin role. The absent nodes must stay off until they can reach the others.</remarks>
    /// <exception cref="ArgumentException"><paramref name="stayedDown"/> is empty.</exception>
    public Task<ActOnResourceResponse> PromoteWithoutAsync(
        string name, uint node, IReadOnlyCollection<uint> stayedDown, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(stayedDown);
        if (stayedDown.Count == 0) throw new ArgumentException("Name the nodes that have stayed down.", nameof(stayedDown));
        return PromoteAsync(new PromoteCopyRequest { Name = name, Node = node, StayedDown = { stayedDown } }, cancellationToken);
    }

    /// <summary>Replaces the data of a copy that is not in sync by the primary's. Returns when the copying has been ordered.</summary>
    /// <remarks>Needs the admin role. <see cref="ResourceStatus.Copy"/> shows the progress.</remarks>
    public async Task<ActOnResourceResponse> RebuildAsync(string name, uint node, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var request = new RebuildCopyRequest { Name = name, Node = node };
        var response = await _client
            .CallAsync($"Rebuilding {name}", call => _service.RebuildCopyAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Change ?? new ActOnResourceResponse();
    }

    /// <summary>Drains, disables or enables a server of a balancer. Returns when the cluster has stored the change.</summary>
    /// <remarks><see cref="ResourceStatus.Balancer"/> shows when the mode is applied, and the server's connections.</remarks>
    public Task<ActOnResourceResponse> SetServerModeAsync(
        string name, string server, BalancerServerMode mode, CancellationToken cancellationToken = default) =>
        SetServerAsync(new SetBalancerServerRequest { Name = name, Server = server, Mode = mode }, cancellationToken);

    /// <summary>Overrides the weight of a balancer's server with 0 to 65535. The configured weight removes the override.</summary>
    public Task<ActOnResourceResponse> SetServerWeightAsync(
        string name, string server, uint weight, CancellationToken cancellationToken = default) =>
        SetServerAsync(new SetBalancerServerRequest { Name = name, Server = server, Weight = weight }, cancellationToken);

    /// <summary>Stops a resource on all nodes until <see cref="StartAsync"/> is called.</summary>
    public Task<ActOnResourceResponse> StopAsync(string name, CancellationToken cancellationToken = default) =>
        ActAsync("Stopping", name, ResourceAction.Stop, 0, cancellationToken);

    /// <summary>Stops the copy of a resource on a node where the cluster did not start it. The cluster's own copy is unaffected.</summary>
    /// <remarks>The stop is complete when the node has left <see cref="ResourceStatus.UnmanagedOn"/>.</remarks>
    public Task<ActOnResourceResponse> StopUnmanagedAsync(string name, uint node, CancellationToken cancellationToken = default) =>
        ActAsync("Stopping", name, ResourceAction.StopUnmanaged, node, cancellationToken);

    /// <summary>Stops a running resource and those that run with it, and starts them again on the same node.</summary>
    /// <remarks>
    /// <see cref="WaitAsync"/> waits for the new start. Fails with <see cref="MembershipReason.NotPossibleNow"/> if the resource is
    /// stopped, held or otherwise not running.
    /// </remarks>
    public Task<ActOnResourceResponse> RestartAsync(string name, CancellationToken cancellationToken = default) =>
        ActAsync("Restarting", name, ResourceAction.Restart, 0, cancellationToken);

    /// <summary>
    /// Makes a resource unmanaged: the cluster leaves it as it is, running or not, until <see cref="ReleaseAsync"/> is called.
    /// </summary>
    public Task<ActOnResourceResponse> HoldAsync(string name, CancellationToken cancellationToken = default) =>
        ActAsync("Holding", name, ResourceAction.Hold, 0, cancellationToken);

    /// <summary>Returns a resource to cluster management after <see cref="HoldAsync"/>.</summary>
    public Task<ActOnResourceResponse> ReleaseAsync(string name, CancellationToken cancellationToken = default) =>
        ActAsync("Releasing", name, ResourceAction.Release, 0, cancellationToken);

    /// <summary>Clears a resource's recorded failures, so that the cluster may try it again.</summary>
    /// <param name="name">The name of the resource.</param>
    /// <param name="node">The id of the node whose failures to clear, or 0 for all nodes.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the change.</param>
    public Task<ActOnResourceResponse> ClearAsync(string name, uint node = 0, CancellationToken cancellationToken = default) =>
        ActAsync("Clearing the failures of", name, ResourceAction.Clear, node, cancellationToken);

    /// <summary>Puts a node in standby or brings it back online. A node in standby votes but runs no resources.</summary>
    /// <returns>The resource table immediately after the change.</returns>
    public async Task<ResourceTable> SetStandbyAsync(uint node, bool standby, CancellationToken cancellationToken = default)
    {
        var request = new SetNodeStandbyRequest { Node = node, Standby = standby };
        var response = await _client.CallAsync("Changing standby", call => _service.SetNodeStandbyAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Table ?? new ResourceTable();
    }

    /// <summary>
    /// Confirms that a missing node runs nothing (manual fencing), so that its exclusive resources may start elsewhere. If the node is
    /// still running them, they will run twice (split brain). The call fails if the daemon that was lost is found to exist still.
    /// </summary>
    /// <returns>The resource table immediately after the change.</returns>
    public async Task<ResourceTable> ConfirmDownAsync(uint node, CancellationToken cancellationToken = default)
    {
        var request = new ConfirmNodeDownRequest { Node = node };
        var response = await _client
            .CallAsync("Confirming that a node is down", call => _service.ConfirmNodeDownAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Table ?? new ResourceTable();
    }

    /// <summary>
    /// Explains a resource's placement: the decision, the reason for each node, and what would have to change for a different decision.
    /// </summary>
    public Task<ExplainResourceResponse> ExplainAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return _client.CallAsync(
            $"Explaining {name}", call => _service.ExplainResourceAsync(new ExplainResourceRequest { Name = name }, call),
            cancellationToken);
    }

    /// <summary>Waits until a changed resource reaches its target state, or cannot progress without an operator.</summary>
    /// <remarks>
    /// Check the returned state: the resource may have failed or be blocked, and a stopped resource may be unknown or still be running
    /// where someone started it by hand. There is no timeout, and the wait continues while the resource is temporarily blocked, for example
    /// without quorum.
    /// </remarks>
    /// <param name="change">The response of the call that changed the resource.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the change.</param>
    public async Task<ResourceStatus> WaitAsync(ActOnResourceResponse change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        var name = change.Resource?.Name ?? "";
        await foreach (var table in WatchAsync(cancellationToken).ConfigureAwait(false))
        {
            if (!ResourceConvergence.IncludesChange(table, change.Era, change.Place)) continue;
            var resource = table.Resources.FirstOrDefault(each => each.Name == name)
                ?? throw new MembershipException(MembershipReason.NotFound, $"Waiting for {name}: it is no longer in the configuration.");
            if (table.Quorate && ResourceConvergence.IsSettledAfter(change, resource)) return resource;
        }
        throw new MembershipException(MembershipReason.Internal, $"Waiting for {name}: the watch ended without an error.");
    }

    /// <summary>
    /// Serves a resource of type <c>consumer</c>: runs a method whenever the connected node owns the resource, and cancels it before
    /// another node takes over. In a hosted application, use <c>AddFailoverConsumer</c> instead.
    /// </summary>
    /// <remarks>
    /// After cancellation, the task completes once the method has ended and the resource is released. The client reconnects automatically,
    /// and the method keeps running in the meantime while its lease is valid. As with streams, a final failure throws
    /// <see cref="MembershipException"/>, but only after the method has ended. The reason is <see cref="MembershipReason.NotFound"/> if the
    /// resource is not configured.
    /// </remarks>
    /// <param name="name">The name of the resource.</param>
    /// <param name="run">The work to run, with the same contract as <see cref="IFailoverConsumer.RunAsync"/>.</param>
    /// <param name="cancellationToken">Stops serving and releases the resource.</param>
    public Task ServeAsync(string name, Func<FailoverHold, CancellationToken, Task> run, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(run);
        return _client.ServeAsync(_service, name, run, cancellationToken);
    }

    Task IResourceClient.MoveAsync(string name, uint node, CancellationToken cancellationToken) => MoveAsync(name, node, cancellationToken);

    Task IResourceClient.StartAsync(string name, CancellationToken cancellationToken) => StartAsync(name, cancellationToken);

    Task IResourceClient.StopAsync(string name, CancellationToken cancellationToken) => StopAsync(name, cancellationToken);

    Task IResourceClient.RestartAsync(string name, CancellationToken cancellationToken) => RestartAsync(name, cancellationToken);

    private Task<ActOnResourceResponse> ActAsync(
        string operation, string name, ResourceAction action, uint node, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var request = new ActOnResourceRequest { Name = name, Action = action, Node = node };
        return _client.CallAsync($"{operation} {name}", call => _service.ActOnResourceAsync(request, call), cancellationToken);
    }

    private async Task<ActOnResourceResponse> SetServerAsync(SetBalancerServerRequest request, CancellationToken cancellationToken)
    {
        var response = await _client
            .CallAsync($"Changing a server of {request.Name}", call => _service.SetBalancerServerAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Change ?? new ActOnResourceResponse();
    }

    private async Task<ActOnResourceResponse> PromoteAsync(PromoteCopyRequest request, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(request.Name, "name");
        var response = await _client
            .CallAsync($"Promoting {request.Name}", call => _service.PromoteCopyAsync(request, call), cancellationToken)
            .ConfigureAwait(false);
        return response.Change ?? new ActOnResourceResponse();
    }
}
