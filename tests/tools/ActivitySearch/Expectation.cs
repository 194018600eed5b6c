namespace Membership.ActivitySearch;

/// <summary>One history in the form of a trace. Each step must be enabled in its turn, or must not be if it starts with "not".</summary>
public sealed record Expectation(Scenario Scenario, string History)
{
    private const string Negation = "not ";

    /// <summary>Returns null if the model behaves as expected, or else what went wrong.</summary>
    public string? Check()
    {
        var world = Model.Initial(Scenario);
        var texts = History.Split(';', StringSplitOptions.TrimEntries);
        for (var i = 0; i < texts.Length; i++)
        {
            var isRefused = texts[i].StartsWith(Negation, StringComparison.Ordinal);
            var step = Model.FindStep(world, isRefused ? texts[i][Negation.Length..] : texts[i]);
            if (step is null != isRefused) return $"step {i + 1}, '{texts[i]}', does not hold";
            if (step is not null) world = Model.Apply(world, step.Value);
            if (Model.Check(world) is { } violation) return violation;
        }

        return null;
    }
}
