using System.Net;

namespace Membership.Import.Balancers;

/// <summary>Gives each virtual service the ports that IPVS would send to it. No port of an address is given out twice.</summary>
internal sealed class BalancerPortAllocator
{
    /// <summary>The port of FTP's control connection.</summary>
    public const int FtpPort = 21;

    private const int FtpDataPort = 20;
    private const int UnprivilegedPortMin = 1024;

    private readonly Dictionary<(IPAddress, string), List<ImportedPortRange>> _taken = [];

    /// <summary>Returns whether the service is FTP, for which IPVS also forwards the data connections.</summary>
    public static bool IsFtp(VirtualService service) => service.Protocol == "tcp" && service.Ports.Contains(FtpPort);

    /// <summary>Returns the rank by which services must be allocated: IPVS prefers an exact port to FTP, and FTP to port 0.</summary>
    public static int GetPrecedence(VirtualService service) => service.HasAllPorts ? 2 : IsFtp(service) ? 1 : 0;

    /// <summary>Returns the service's ports that are still free, and takes them.</summary>
    public List<ImportedPortRange> Allocate(VirtualService service, IPAddress address)
    {
        List<ImportedPortRange> wanted = service.HasAllPorts ? [new(1, ushort.MaxValue)]
            : IsFtp(service)
                ?
                [
                    .. ImportedPortRange.Combine(service.Ports.Where(static port => port < UnprivilegedPortMin).Append(FtpDataPort)),
                    new(UnprivilegedPortMin, ushort.MaxValue),
                ]
            : ImportedPortRange.Combine(service.Ports);
        if (!_taken.TryGetValue((address, service.Protocol), out var taken)) _taken[(address, service.Protocol)] = taken = [];
        var free = wanted.SelectMany(range => range.Except(taken)).ToList();
        taken.AddRange(free);
        return free;
    }
}
