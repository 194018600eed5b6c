namespace Membership.Daemon.Telemetry;

/// <summary>Limits on unauthenticated HTTP requests. The daemon's page and <c>mbr page</c> enforce the same ones.</summary>
internal static class PageLimits
{
    /// <summary>Concurrent connections. Further ones are closed at once.</summary>
    public const int ConnectionsMax = 64;

    /// <summary>Bytes of a request line. A longer one gets status 414.</summary>
    public const int RequestLineBytesMax = 2048;

    /// <summary>Bytes of all headers of a request. More get status 431.</summary>
    public const int HeaderBytesMax = 8192;

    /// <summary>Headers of a request. More get status 431.</summary>
    public const int HeadersMax = 32;

    /// <summary>How long a client may take to send its request line and headers.</summary>
    public static readonly TimeSpan HeadersWithin = TimeSpan.FromSeconds(5);
}
