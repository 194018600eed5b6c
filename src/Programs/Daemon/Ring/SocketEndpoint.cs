using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>An IP address and port that converts to and from a native sockaddr and can be compared without allocation.</summary>
/// <param name="Address">The IPv6 address, or the IPv4 address mapped into ::ffff:0:0/96.</param>
/// <param name="Port">The UDP or TCP port.</param>
/// <param name="IsV6">True for IPv6, false for IPv4.</param>
/// <param name="Scope">The interface index of a link-local IPv6 address, or 0. Used for sending, but ignored when matching peers.</param>
internal readonly record struct SocketEndpoint(UInt128 Address, ushort Port, bool IsV6, uint Scope)
{
    private const ulong V4Prefix = 0xffff_0000_0000;

    /// <summary>False for the placeholder of a host name. Nothing is sent to it or bound to it.</summary>
    public bool IsKnown => Port != 0;

    /// <summary>The socket address family, AF_INET or AF_INET6.</summary>
    public int Family => IsV6 ? Libc.AfInet6 : Libc.AfInet;

    /// <summary>The size of the native sockaddr for this address family, in bytes.</summary>
    public int SockaddrBytes => IsV6 ? Libc.AddressBytes : 16;

    /// <summary>Returns true if the IP addresses are equal, ignoring the port.</summary>
    public bool IsSameHost(in SocketEndpoint other) => Address == other.Address && IsV6 == other.IsV6;

    /// <summary>Returns true if both the IP address and the port are equal.</summary>
    public bool IsSameEndpoint(in SocketEndpoint other) => Port == other.Port && IsSameHost(other);

    /// <summary>Converts a configured endpoint.</summary>
    public static SocketEndpoint From(IPEndPoint endPoint)
    {
        Span<byte> bytes = stackalloc byte[16];
        endPoint.Address.TryWriteBytes(bytes, out var written);
        return endPoint.AddressFamily == AddressFamily.InterNetworkV6
            ? new SocketEndpoint(BinaryPrimitives.ReadUInt128BigEndian(bytes), (ushort)endPoint.Port, true, (uint)endPoint.Address.ScopeId)
            : new SocketEndpoint(V4Prefix | BinaryPrimitives.ReadUInt32BigEndian(bytes[..written]), (ushort)endPoint.Port, false, 0);
    }

    /// <summary>Parses a native sockaddr. Returns false if it is neither IPv4 nor IPv6.</summary>
    public static bool TryRead(ReadOnlySpan<byte> sockaddr, out SocketEndpoint address)
    {
        address = default;
        if (sockaddr.Length < 16) return false;
        var family = BitConverter.ToUInt16(sockaddr);
        var port = BinaryPrimitives.ReadUInt16BigEndian(sockaddr[2..]);
        if (family == Libc.AfInet)
        {
            address = new SocketEndpoint(V4Prefix | BinaryPrimitives.ReadUInt32BigEndian(sockaddr[4..]), port, false, 0);
            return true;
        }

        if (family != Libc.AfInet6 || sockaddr.Length < Libc.AddressBytes) return false;
        address =
            new SocketEndpoint(BinaryPrimitives.ReadUInt128BigEndian(sockaddr[8..]), port, true, BitConverter.ToUInt32(sockaddr[24..]));
        return true;
    }

    /// <summary>Writes the address as a native sockaddr.</summary>
    public void Write(Span<byte> sockaddr)
    {
        sockaddr[..Libc.AddressBytes].Clear();
        BitConverter.TryWriteBytes(sockaddr, (ushort)Family);
        BinaryPrimitives.WriteUInt16BigEndian(sockaddr[2..], Port);
        if (!IsV6)
        {
            BinaryPrimitives.WriteUInt32BigEndian(sockaddr[4..], (uint)Address);
            return;
        }

        BinaryPrimitives.WriteUInt128BigEndian(sockaddr[8..], Address);
        BitConverter.TryWriteBytes(sockaddr[24..], Scope);
    }

    /// <summary>Formats the address and port in the usual text notation.</summary>
    public override string ToString() => new IPEndPoint(ToAddress(), Port).ToString();

    /// <summary>Returns the IP address.</summary>
    public IPAddress ToAddress()
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, Address);
        return IsV6 ? new IPAddress(bytes, Scope) : new IPAddress(bytes[12..]);
    }
}
