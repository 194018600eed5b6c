namespace Membership.Keeper.Postgres;

/// <summary>The resource's <c>parameters</c>, as far as PostgreSQL accepts them. With an invalid line, no copy would start.</summary>
internal sealed class ClusterParameters(PostgresPrograms programs, Action<string> log, TimeProvider time)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);

    private IReadOnlyDictionary<string, string>? _checked;
    private long _checkedAt;

    /// <summary>The values by name, with null for one that is refused. Null until the daemon has sent them.</summary>
    public SortedDictionary<string, string?>? Values { get; private set; }

    /// <summary>A description of the fault that an operator has to repair; empty if there is none.</summary>
    public string Problem { get; private set; } = "";

    /// <param name="wanted">Null if the daemon has not sent any, which changes nothing.</param>
    public async Task UpdateAsync(IReadOnlyDictionary<string, string>? wanted, CancellationToken cancellationToken)
    {
        if (wanted is null) return;
        var isKnown = _checked?.Count == wanted.Count && !_checked.Except(wanted).Any();
        if (isKnown && (Problem.Length == 0 || time.GetElapsedTime(_checkedAt) < RetryDelay)) return;
        var areAllValid = wanted.Count == 0 || await FindErrorAsync(wanted, cancellationToken) is null;
        var (values, problem) = (new SortedDictionary<string, string?>(StringComparer.Ordinal), "");
        foreach (var parameter in wanted)
        {
            // A retry skips those that were valid.
            var isValid = areAllValid || (isKnown && Values?[parameter.Key] is not null);
            var error = isValid ? null : await FindErrorAsync([parameter], cancellationToken);
            values[parameter.Key] = error is null ? parameter.Value : null;
            if (error is not null) problem = $"the parameter {parameter.Key} is not applied: {error}";
        }

        if (problem.Length > 0 && problem != Problem) log(problem);
        (_checked, _checkedAt, Values, Problem) = (wanted, time.GetTimestamp(), values, problem);
    }

    private async Task<string?> FindErrorAsync(IEnumerable<KeyValuePair<string, string>> parameters, CancellationToken cancellationToken)
    {
        try
        {
            await programs.CheckParametersAsync(
                parameters.Select(static each => $"{each.Key} = {ManagedSettings.QuoteText(each.Value)}"), cancellationToken);
            return null;
        }
        catch (ResourceException e)
        {
            // Without the time stamp, so that the same error is the same text.
            return e.Message.Split("FATAL:", StringSplitOptions.TrimEntries)[^1];
        }
    }
}
