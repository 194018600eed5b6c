using System.Runtime.CompilerServices;
using Membership.V1;

namespace Membership.Client;

/// <summary>Reads or watches a list of locks page by page.</summary>
internal sealed class LockPages(LockService.LockServiceClient service, MembershipClient client)
{
    /// <summary>Returns all selected locks, with the cluster's state as of the last page.</summary>
    public async Task<ListLocksResponse> ListAsync(ListLocksRequest request, CancellationToken cancellationToken)
    {
        List<LockStatus> earlier = [];
        while (true)
        {
            var page = await client.CallAsync("Listing locks", call => service.ListLocksAsync(request, call), cancellationToken)
                .ConfigureAwait(false);
            earlier.AddRange(page.Locks);
            if (page.More)
            {
                request.After = earlier[^1].Name;
                continue;
            }

            page.Locks.Clear();
            page.Locks.AddRange(earlier);
            return page;
        }
    }

    /// <summary>Streams the locks whose names begin with a prefix. A lost connection yields an empty list without quorum.</summary>
    public async IAsyncEnumerable<ListLocksResponse> WatchAsync(
        string operation, string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var firstPages = client.WatchStateAsync(
            operation, cancel => service.WatchLock(new WatchLockRequest { Prefix = prefix }, cancellationToken: cancel),
            static list => list, static _ => new ListLocksResponse(), cancellationToken);
        await foreach (var first in firstPages.ConfigureAwait(false))
            yield return first.More ? await TryListAsync(prefix, cancellationToken).ConfigureAwait(false) : first;
    }

    private async Task<ListLocksResponse> TryListAsync(string prefix, CancellationToken cancellationToken)
    {
        try
        {
            return await ListAsync(new ListLocksRequest { Prefix = prefix }, cancellationToken).ConfigureAwait(false);
        }
        catch (MembershipException failure) when (failure.Reason is MembershipReason.Unavailable)
        {
            return new ListLocksResponse();   // The watch has lost its connection too, and reconnects.
        }
    }
}
