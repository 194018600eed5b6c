namespace Membership.Grpc.Server.Services;

/// <summary>The names of the daemon's health checks, used for both HTTP and gRPC.</summary>
public static class HealthNames
{
    /// <summary>The gRPC name for the overall health of the server. Equivalent to <see cref="Ready"/>.</summary>
    public const string Whole = "";

    /// <summary>The liveness check: the process and its event loop respond. It never depends on the state of the cluster.</summary>
    public const string Live = "livez";

    /// <summary>The readiness check: the node has joined a ring and installed a view.</summary>
    public const string Ready = "readyz";

    public const string Ring = "ring";
    public const string Quorum = "quorum";
    public const string Witness = "witness";
    public const string Links = "links";
    public const string Disk = "disk";
    public const string ClockStall = "clock_stall";
    public const string KeysExpiring = "keys_expiring";
    public const string ClientsSlow = "clients_slow";
    public const string Services = "services";
}
