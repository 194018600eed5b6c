using Membership.V1;

namespace Membership.Client;

/// <summary>
/// Lists and hides the cluster problems that <c>mbr status</c> shows. The daemons evaluate the list, and it is the same on every node.
/// </summary>
/// <example>
/// <code>
/// foreach (var problem in await client.Problems.ListAsync(cancellationToken))
/// {
///     if (!problem.IsHidden &amp;&amp; problem.ShownWith == "") Console.WriteLine($"{problem.Level}: {problem.Text} {problem.Next}");
/// }
/// </code>
/// </example>
public sealed class ProblemClient : IProblemClient
{
    private readonly ProblemService.ProblemServiceClient _service;
    private readonly MembershipClient _client;

    internal ProblemClient(ProblemService.ProblemServiceClient service, MembershipClient client)
    {
        _service = service;
        _client = client;
    }

    /// <summary>Lists the current problems, most severe first and hidden ones last.</summary>
    public async Task<IReadOnlyList<ClusterProblem>> ListAsync(CancellationToken cancellationToken = default)
    {
        var status = await _client.GetStatusAsync(cancellationToken).ConfigureAwait(false);
        return [.. status.Problems.Select(ClusterProblem.FromProto)];
    }

    /// <summary>Hides (silences) a known problem on all nodes for a limited time, so that it does not mask new problems.</summary>
    /// <param name="id">
    /// The problem's id. The call fails with <see cref="MembershipReason.NotFound"/> if no such problem currently exists.
    /// </param>
    /// <param name="time">How long to hide the problem, at most 30 days.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the change.</param>
    public async Task<ClusterProblem> HideAsync(string id, TimeSpan time, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(time, TimeSpan.Zero);
        return ClusterProblem.FromProto(await SetHiddenAsync(id, time, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Unhides a problem, so that it counts toward the cluster's health again.</summary>
    /// <param name="id">
    /// The problem's id. The call fails with <see cref="MembershipReason.NotFound"/> if no such problem currently exists.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait, but not the change.</param>
    public async Task<ClusterProblem> ShowAsync(string id, CancellationToken cancellationToken = default) =>
        ClusterProblem.FromProto(await SetHiddenAsync(id, TimeSpan.Zero, cancellationToken).ConfigureAwait(false));

    /// <summary>Hides a problem for the given time, or unhides it if the time is zero.</summary>
    internal async Task<Problem> SetHiddenAsync(string id, TimeSpan time, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        var request = new HideProblemRequest { Id = id, ForMs = (long)Math.Ceiling(time.TotalMilliseconds) };
        var response = await _client
            .CallAsync(
                time > TimeSpan.Zero ? "Hiding a problem" : "Showing a problem", call => _service.HideProblemAsync(request, call),
                cancellationToken)
            .ConfigureAwait(false);
        return response.Problem ?? new Problem { Id = id };
    }
}
