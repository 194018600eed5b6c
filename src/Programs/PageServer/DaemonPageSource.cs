using Membership.V1;
using Membership.Web;

namespace Membership.Page;

/// <summary>Reads the state for one request through the daemon's API, with the rights of the browser's user.</summary>
/// <param name="shared">
/// The snapshot of other sessions, or null. It serves only the first read, which directly follows the check of this request's session.
/// </param>
internal sealed class DaemonPageSource(PageDaemonSet daemons, SharedSnapshot? shared) : IPageSource
{
    private bool _hasRead;

    public static WebPageJsonSerializer Serializer { get; } = new(showsReasons: true);

    public PageDaemonSet Daemons => daemons;

    public Task<PageSnapshot> ReadSnapshotAsync(uint? wanted, uint? previous, CancellationToken cancellationToken)
    {
        var mayShare = !_hasRead;
        _hasRead = true;
        return mayShare && shared is not null ? shared.GetAsync(() => ReadAsync(CancellationToken.None)) : ReadAsync(cancellationToken);

        async Task<PageSnapshot> ReadAsync(CancellationToken token)
        {
            var (status, resources, quorum, otherPartitions) = await daemons.ReadAsync(wanted, previous, token);
            return new PageSnapshot(status, Serializer.SerializeSnapshot(status, resources, quorum, otherPartitions));
        }
    }

    public async Task<GetHistoryResponse> ReadHistoryAsync(uint? node, GetHistoryRequest request, CancellationToken cancellationToken) =>
        await (await daemons.FindAsync(node, cancellationToken)).History.GetAsync(request, cancellationToken);

    public async Task<GetStateAtResponse> ReadStateAsync(uint? node, GetStateAtRequest request, CancellationToken cancellationToken) =>
        await (await daemons.FindAsync(node, cancellationToken)).History.GetStateAtAsync(request.Position, cancellationToken);

    public async Task<(SimulateResponse Outcome, string Command)> SimulateAsync(
        uint? node, IReadOnlyList<(string Name, string Value)> query, CancellationToken cancellationToken)
    {
        var daemon = await daemons.FindAsync(node, cancellationToken);
        var scenario = WhatIfQueryParser.Parse(query).Suppositions;
        var outcome = await daemon.WhatIf.SimulateAsync(scenario, cancellationToken);
        // A failure is no action, so a scenario that has one cannot be carried out.
        if (outcome.Refusal.Length > 0 || scenario.Any(static each => each is { Act: null, Standby: null })) return (outcome, "");
        var actions = PageAction.ParseAll(query, await daemon.Resources.ListAsync(cancellationToken));
        return (outcome, string.Join(" && ", actions.Select(static action => action.Command)));
    }
}
