using Membership.V1;

namespace Membership.Client;

/// <summary>Reads a list of locks page by page.</summary>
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
}
