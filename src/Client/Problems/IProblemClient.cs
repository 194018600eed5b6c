namespace Membership.Client;

/// <summary>The cluster's current problems: the mockable form of <see cref="ProblemClient"/>.</summary>
public interface IProblemClient
{
    /// <inheritdoc cref="ProblemClient.ListAsync"/>
    Task<IReadOnlyList<ClusterProblem>> ListAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ProblemClient.HideAsync"/>
    Task<ClusterProblem> HideAsync(string id, TimeSpan time, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ProblemClient.ShowAsync"/>
    Task<ClusterProblem> ShowAsync(string id, CancellationToken cancellationToken = default);
}
