using System.Net;
using Membership.Keeper.Addresses;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Routes;

/// <summary>A route in the kernel. It has no lease guard: under a frozen keeper it stays until a keeper stops it.</summary>
internal sealed class RouteResource(RouteSettings settings, InterfaceMonitor interfaces, RunContext run) : IResource
{
    private const int NoSuchRoute = 3;

    private bool _mayExist;
    private long? _checkedSourceOrder;
    private volatile bool _isExpired;

    public TimeSpan? HealthCheckInterval => TimeSpan.FromSeconds(1);

    public TimeSpan StartTimeout => TimeSpan.FromSeconds(5);

    public Task<string> Ended { get; } = new TaskCompletionSource<string>().Task;

    public ProcessKey? MainProcess => null;

    public bool HasPrerequisites => RouteType.FindFault(settings, interfaces) is null;

    private RouteMessages Messages => new(settings);

    public Task StartAsync(CancellationToken cancellationToken)
    {
        NetworkCapabilities.Require();

        // An IPv4 route goes in front of the host's own with the same metric. For IPv6, the kernel would spread the traffic over both.
        var flags = settings.To.Contains(':') ? Netlink.ExclusiveFlag : 0;
        var errno = Add(flags);
        if (errno == Libc.Eexist && Remove() == 0) errno = Add(flags);   // left by a keeper whose directory is gone
        _mayExist = errno == 0;
        return _mayExist ? Task.CompletedTask : throw new ResourceException(Describe(errno));
    }

    public void Adopt(ProcessKey? mainProcess) => _mayExist = true;

    /// <summary>Restores a missing route. The kernel deletes routes silently when their interface or source address goes away.</summary>
    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        if (run.Hold.IsSet) return Task.FromResult(HealthCheckResult.Healthy);
        var errno = Add(flags: 0);
        if (errno == 0) run.Log($"restored the route to {settings.To}, which had been removed");
        else if (errno == Libc.Eexist && HasLostSource() && Remove() == 0 && (errno = Add(flags: 0)) == 0)
            run.Log($"restored the source of the route to {settings.To}, which the kernel had cleared");
        return Task.FromResult(errno is 0 or Libc.Eexist || AwaitsVirtualIp(errno)
            ? HealthCheckResult.Healthy
            : new HealthCheckResult(Health.Exited, Describe(errno)));
    }

    public Task StopAsync(TimeSpan timeout) => _mayExist && Remove() is not (0 or NoSuchRoute or Libc.Enodev) and var errno
        ? throw new ResourceException($"cannot remove the route to {settings.To}: {Libc.Describe(errno)}")
        : Task.CompletedTask;

    public void ForceStop() => _isExpired = true;

    /// <summary>For IPv6, the kernel keeps a route whose source address goes away, and only clears the source.</summary>
    /// <remarks>The routes are read only after that address has been added again, because a router can have very many.</remarks>
    private bool HasLostSource()
    {
        if (settings.Source is not { } text || !text.Contains(':')) return false;
        var source = IPAddress.Parse(text);
        if (interfaces.FindInterfaceWithAddress(source) is not { } nic || interfaces.ListEntries(nic, source) is not [var entry, ..]
            || entry.Order == _checkedSourceOrder) return false;
        using var kernel = new Netlink(Netlink.RouteProtocol);
        var isLost = false;
        var errno = kernel.SendAndReceive((_, route) => isLost |= Messages.LacksSource(route), RouteMessages.BuildIpv6Dump());
        if (errno == 0) _checkedSourceOrder = entry.Order;
        return isLost;
    }

    /// <summary>The gateway or the source is missing while a virtual IP's interface changes. That address decides what fails.</summary>
    private bool AwaitsVirtualIp(int errno) => errno switch
    {
        Libc.Enetunreach or Libc.Ehostunreach or Libc.Enetdown =>
            settings.Via is { } via && interfaces.IsInVirtualSubnet(IPAddress.Parse(via)),
        Libc.Einval => settings.Source is { } source && interfaces.IsVirtual(IPAddress.Parse(source)),
        _ => false,
    };

    private int Add(int flags) => _isExpired
        ? throw new ResourceException("the lease expired before the route could be added")
        : interfaces.SendRequest(Messages.BuildAddRequest(settings.Interface is { } name ? interfaces.GetByName(name) : null, flags));

    private int Remove()
    {
        var nic = settings.Interface is { } name ? interfaces.FindByName(name) : null;
        return settings.Interface is not null && nic is null ? Libc.Enodev : interfaces.SendRequest(Messages.BuildRemoveRequest(nic));
    }

    private string Describe(int errno) => $"cannot add the route to {settings.To}: " + errno switch
    {
        Libc.Eexist => "this host already has one with the same metric; remove that route, or set another metric",
        Libc.Enetunreach or Libc.Ehostunreach => $"{settings.Via} is not on a network of this node",
        Libc.Einval when settings.Source is not null => $"check that this node has the source address {settings.Source}",
        _ => Libc.Describe(errno),
    };
}
