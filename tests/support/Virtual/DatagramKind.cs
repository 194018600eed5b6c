namespace Membership.Virtual;

/// <summary>
/// The content type of a datagram, numbered as in src/Links/Bodies.cs. Link-layer bodies are below 100; ring packets are 100
/// plus their type.
/// </summary>
public enum DatagramKind
{
    /// <summary>The datagram is too short or does not belong to this protocol.</summary>
    Unknown = 0,
    Heartbeat = 1,
    Probe = 2,
    ProbeReply = 3,
    PathProbe = 4,
    PathReply = 5,
    Suspicion = 6,
    Leaving = 7,
    Fragment = 10,
    TargetedFragment = 11,
    Handshake = 99,
    Token = 101,
    Data = 102,
    Join = 103,
    CommitToken = 104,
    Leave = 105,
    Announce = 106,
    HoldCancel = 107,
    PromiseRequest = 132,
    Promise = 133,
}

/// <summary>Inspects datagrams sealed by <see cref="KeyedHashCipherSuite"/>, which leaves the content unencrypted.</summary>
public static class DatagramInspector
{
    private const int HeaderBytes = 24;
    private const int TargetBytes = 11;
    private const byte Handshake = 0;
    private const byte Frame = 8;
    private const byte TargetedFrame = 9;
    private const byte NamedHeartbeat = 12;
    private const byte NamedProbe = 13;
    private const byte NamedProbeReply = 14;
    private const byte NamedSuspicion = 15;

    /// <summary>Returns the content type of a datagram.</summary>
    public static DatagramKind GetKind(ReadOnlySpan<byte> datagram)
    {
        if (datagram.Length < HeaderBytes + TargetBytes + 2) return DatagramKind.Unknown;
        if (datagram[1] == Handshake) return DatagramKind.Handshake;
        var body = datagram[HeaderBytes..];
        return body[0] switch
        {
            Frame => (DatagramKind)(100 + body[1]),
            TargetedFrame => (DatagramKind)(100 + body[1 + TargetBytes]),
            NamedHeartbeat => DatagramKind.Heartbeat,
            NamedProbe => DatagramKind.Probe,
            NamedProbeReply => DatagramKind.ProbeReply,
            NamedSuspicion => DatagramKind.Suspicion,
            var kind => (DatagramKind)kind,
        };
    }
}
