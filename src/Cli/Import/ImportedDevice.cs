using Membership.Cli.Configuration;
using Membership.Daemon.Configuration;

namespace Membership.Cli.Import;

/// <summary>A device that cuts the power of a node, as it goes into the new configuration.</summary>
/// <param name="Origin">The line that it was made from.</param>
/// <param name="Agent">The fence agent that speaks to it.</param>
/// <param name="Parameters">For the agent, in order, without secrets.</param>
internal sealed record ImportedDevice(OriginalLine Origin, string Agent, IReadOnlyList<(string Key, string Value)> Parameters)
{
    /// <summary>Parameters whose values are in files of their own.</summary>
    public IReadOnlyList<(string Key, ImportedSecret File)> Secrets { get; init; } = [];

    /// <summary>Null: the default.</summary>
    public TimeSpan? OffWithin { get; init; }

    /// <summary>A fenced node is not switched on again.</summary>
    public bool StaysOff { get; init; }

    /// <summary>It as YAML.</summary>
    public string Text
    {
        get
        {
            static string Entry(string key, string value) => $"{key}: {ImportedConfiguration.Quote(value)}";

            List<string> entries = [Entry("agent", Agent), .. Parameters.Select(static each => Entry(each.Key, each.Value))];
            var isMain = Secrets.ToLookup(each => each.Key == FenceAgents.MainSecret(Agent));
            entries.AddRange(isMain[true].Select(static each => Entry("secret_file", each.File.File)));
            if (isMain[false].Select(static each => Entry(each.Key, each.File.File)).ToList() is [_, ..] files)
                entries.Add($"secret_files: {{ {string.Join(", ", files)} }}");
            if (OffWithin is { } time)
                entries.Add($"off_within: {PowerTimes.Text(time)}");
            if (StaysOff)
                entries.Add("after: off");
            return $"{{ {string.Join(", ", entries)} }}";
        }
    }
}
