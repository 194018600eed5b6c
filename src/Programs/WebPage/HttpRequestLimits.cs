namespace Membership.Web;

/// <summary>Limits on HTTP requests, which anybody can send. <see cref="WebServer"/> enforces them.</summary>
public static class HttpRequestLimits
{
    /// <summary>The maximum number of concurrent connections. Further connections are closed immediately.</summary>
    public const int ConnectionsMax = 1024;

    /// <summary>The maximum number of concurrent connections from one address, which may be a proxy with many viewers.</summary>
    public const int ConnectionsPerAddressMax = 256;

    /// <summary>The maximum number of connections to the daemon's own endpoint, whose memory is that of the ring.</summary>
    public const int DaemonConnectionsMax = 256;

    /// <summary>The maximum size of a request with a configuration file, which is read only after authentication.</summary>
    public const int BodyBytesMax = 3 << 20;

    /// <summary>The maximum length of a request line in bytes. A longer line is rejected with status 414.</summary>
    public const int RequestLineBytesMax = 2048;

    /// <summary>The maximum total size of a request's headers in bytes. Larger headers are rejected with status 431.</summary>
    public const int HeaderBytesMax = 8192;

    /// <summary>The maximum number of headers in a request. A request with more is rejected with status 431.</summary>
    public const int HeadersMax = 32;

    /// <summary>How long a client may take to send its request line and headers.</summary>
    public static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long an idle connection stays open. This exceeds the usual interval between two scrapes of the metrics.</summary>
    public static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromSeconds(75);

    /// <summary>How long a client may take to send a body.</summary>
    public static readonly TimeSpan TransferTimeout = TimeSpan.FromSeconds(20);
}
