namespace Membership.Keeper.Processes;

/// <summary>Builds the environment for the processes that the keeper starts.</summary>
internal static class ProgramEnvironment
{
    /// <summary>
    /// The variables inherited from the keeper. Others are dropped, because they would depend on how the keeper was started.
    /// </summary>
    private static readonly string[] InheritedVariables = ["PATH", "HOME", "USER", "LANG", "TZ"];

    /// <summary>Returns the environment as NAME=VALUE strings.</summary>
    /// <param name="overrides">Variables from the resource's settings. They override inherited ones.</param>
    /// <param name="marker">The marker variable that identifies the resource's processes.</param>
    public static IReadOnlyList<string> Build(IReadOnlyDictionary<string, string>? overrides, string marker)
    {
        var variables = new Dictionary<string, string>();
        foreach (var name in InheritedVariables)
        {
            if (Environment.GetEnvironmentVariable(name) is { } value) variables[name] = value;
        }

        foreach (var (name, value) in overrides ?? new Dictionary<string, string>()) variables[name] = value;
        return [.. variables.Select(variable => $"{variable.Key}={variable.Value}"), marker];
    }
}
