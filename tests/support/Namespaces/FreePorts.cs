using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Membership.Namespaces;

/// <summary>Allocates ports that stay free, on every address and for UDP and TCP, between a test's request and the daemon's bind.</summary>
/// <remarks>
/// The ports are below the kernel's ephemeral range (32768 to 60999, see ip(7)). An abstract socket with a port's number keeps other tests
/// and processes from choosing it. No port is bound as a probe: a child process that is starting would hold it after the probe is closed.
/// </remarks>
public static class FreePorts
{
    private const int PortMin = 20_000;
    private const int PairCount = 6_000;

    private static readonly string[] SocketTables = ["/proc/net/tcp", "/proc/net/tcp6", "/proc/net/udp", "/proc/net/udp6"];
    private static readonly ConcurrentQueue<Socket> Reservations = new();   // open until this process ends

    /// <summary>Returns an endpoint with the given address and a free port.</summary>
    public static IPEndPoint AllocateEndpoint(IPAddress address) => new(address, AllocatePair());

    /// <summary>Returns an even port that is free, as is the next one.</summary>
    public static int AllocatePair()
    {
        var used = ReadUsedPorts();
        var first = Random.Shared.Next(PairCount);
        for (var tried = 0; tried < PairCount; tried++)
        {
            var port = PortMin + (2 * ((first + tried) % PairCount));
            if (!used.Contains(port) && !used.Contains(port + 1) && TryReserve(port)) return port;
        }
        throw new InvalidOperationException($"The {2 * PairCount} ports from {PortMin} are all in use.");
    }

    // A row begins with "<index>: <address>:<port>", and the port has four hexadecimal digits.
    private static HashSet<int> ReadUsedPorts() =>
    [
        .. SocketTables.Where(File.Exists).SelectMany(static table => File.ReadLines(table).Skip(1))
            .Select(static row => int.Parse(row.Split(':')[2].AsSpan(0, 4), NumberStyles.HexNumber, CultureInfo.InvariantCulture)),
    ];

    private static bool TryReserve(int port)
    {
        var reservation = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        Reservations.Enqueue(reservation);
        try
        {
            reservation.Bind(new UnixDomainSocketEndPoint($"\0membership-loopback-{port}"));
            return true;
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            reservation.Dispose();
            return false;
        }
    }
}
