namespace Membership.Client;

/// <summary>The severity of a <see cref="ClusterProblem"/>.</summary>
public enum ClusterProblemLevel
{
    /// <summary>Informational. The cluster is as healthy as its configuration allows.</summary>
    Note,

    /// <summary>All services are available, but redundancy is reduced.</summary>
    Warning,

    /// <summary>A service that should be available is not.</summary>
    Critical,
}
