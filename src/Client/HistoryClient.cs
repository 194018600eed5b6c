using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Reads the cluster's event history as seen by the connected node, including events from before its daemon last started.
/// </summary>
public sealed class HistoryClient
{
    private readonly HistoryService.HistoryServiceClient _service;
    private readonly MembershipClient _client;

    internal HistoryClient(HistoryService.HistoryServiceClient service, MembershipClient client)
    {
        _service = service;
        _client = client;
    }

    /// <summary>Gets the daemon's recent quorum and resource inputs and decisions as a file for <c>mbr replay</c>.</summary>
    /// <param name="withoutText">True to omit names, commands and the last output of processes.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    public async Task<ReadOnlyMemory<byte>> GetDecisionsAsync(bool withoutText = false, CancellationToken cancellationToken = default) =>
        (await _client
            .CallAsync(
                "Reading decisions", call => _service.GetDecisionsAsync(new GetDecisionsRequest { WithoutText = withoutText }, call),
                cancellationToken)
            .ConfigureAwait(false)).File.Memory;

    /// <summary>Gets the history events that match the request, oldest first.</summary>
    public Task<GetHistoryResponse> GetAsync(GetHistoryRequest request, CancellationToken cancellationToken = default) =>
        _client.CallAsync("Reading the history", call => _service.GetHistoryAsync(request, call), cancellationToken);

    /// <summary>Gets the state of the nodes and resources just after an event.</summary>
    /// <param name="position">The position of an event that the same node has returned.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    public Task<GetStateAtResponse> GetStateAtAsync(string position, CancellationToken cancellationToken = default) =>
        _client.CallAsync(
            "Reading a past state", call => _service.GetStateAtAsync(new GetStateAtRequest { Position = position }, call),
            cancellationToken);
}
