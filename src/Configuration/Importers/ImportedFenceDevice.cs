using Membership.Settings;

namespace Membership.Import;

/// <summary>A fence device of one node in the generated configuration.</summary>
/// <param name="Origin">The source line from which the device was derived.</param>
/// <param name="Agent">The fence agent that controls the device.</param>
/// <param name="Parameters">The agent's parameters in output order, excluding secrets.</param>
internal sealed record ImportedFenceDevice(ImportSourceLine Origin, string Agent, IReadOnlyList<(string Key, string Value)> Parameters)
{
    /// <summary>The secret parameters, whose values are stored in separate files.</summary>
    public IReadOnlyList<(string Key, ImportedSecret File)> Secrets { get; init; } = [];

    /// <summary>The device's power-off timeout (<c>off_within</c>), or null for the default.</summary>
    public TimeSpan? PowerOffTimeout { get; init; }

    /// <summary>Whether a fenced node stays powered off instead of being powered on again.</summary>
    public bool StaysOffAfterFencing { get; init; }

    /// <summary>The device as a YAML flow mapping.</summary>
    public string Yaml
    {
        get
        {
            static string Entry(string key, string value) => $"{key}: {ImportedConfiguration.Quote(value)}";

            List<string> entries = [Entry("agent", Agent), .. Parameters.Select(static each => Entry(each.Key, each.Value))];
            var isMain = Secrets.ToLookup(each => each.Key == FenceAgents.GetMainSecretParameter(Agent));
            entries.AddRange(isMain[true].Select(static each => Entry("secret_file", each.File.File)));
            if (isMain[false].Select(static each => Entry(each.Key, each.File.File)).ToList() is [_, ..] files)
                entries.Add($"secret_files: {{ {string.Join(", ", files)} }}");
            if (PowerOffTimeout is { } time)
                entries.Add($"off_within: {FenceTimeouts.Format(time)}");
            if (StaysOffAfterFencing)
                entries.Add("after: off");
            return $"{{ {string.Join(", ", entries)} }}";
        }
    }
}
