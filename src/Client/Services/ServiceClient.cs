using System.Runtime.CompilerServices;
using Membership.V1;

namespace Membership.Client;

/// <inheritdoc/>
internal sealed class ServiceClient(LockService.LockServiceClient locks, MembershipClient client, TimeProvider time) : IServiceClient
{
    private readonly LockPages _pages = new(locks, client);

    public async Task<IServiceRegistration> RegisterAsync(
        string service, string value, string? instanceId = null, CancellationToken cancellationToken = default)
    {
        instanceId ??= Guid.NewGuid().ToString("N")[..12];
        if (ServiceNames.Check(instanceId) is { } error) throw new ArgumentException(error, nameof(instanceId));
        var registration = new ServiceRegistration(client.Locks, ServiceNames.GetPrefix(service) + instanceId, instanceId, time);
        registration.Update(value);
        await registration.StartAsync(cancellationToken).ConfigureAwait(false);
        return registration;
    }

    public async Task<ServiceSnapshot> GetAsync(string service, CancellationToken cancellationToken = default) =>
        ServiceSnapshot.FromProto(service, await ListAsync(ServiceNames.GetPrefix(service), cancellationToken).ConfigureAwait(false));

    public async Task<IReadOnlyList<ServiceSnapshot>> GetAllAsync(CancellationToken cancellationToken = default) =>
    [
        .. ServiceSnapshot.ListFromProto(await ListAsync(ServiceNames.LockPrefix, cancellationToken).ConfigureAwait(false))
            .OrderBy(static service => service.Name, StringComparer.Ordinal),
    ];

    public async IAsyncEnumerable<ServiceSnapshot> WatchAsync(
        string service, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var lists = _pages.WatchAsync("Watching a service", ServiceNames.GetPrefix(service), cancellationToken);
        ServiceSnapshot? last = null;
        await foreach (var list in lists.ConfigureAwait(false))
        {
            var next = ServiceSnapshot.FromProto(service, list);
            if (!next.IsCurrent && last is not null) next = last with { IsCurrent = false };
            if (!next.HasSameState(last)) yield return last = next;
        }
    }

    private Task<ListLocksResponse> ListAsync(string prefix, CancellationToken cancellationToken) =>
        _pages.ListAsync(new ListLocksRequest { Prefix = prefix }, cancellationToken);
}
