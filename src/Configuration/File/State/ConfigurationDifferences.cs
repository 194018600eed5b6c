using System.Globalization;
using Membership.Failover;
using Proto = Membership.V1;

namespace Membership.Configuration;

/// <summary>Compares two configurations and lists the differences by configuration key. Has no side effects.</summary>
public static class ConfigurationDifferences
{
    private const string LinksKeySuffix = ".links";
    private const string HiddenChangeNote = " (a hidden part has changed)";

    /// <summary>Formats a difference as one line.</summary>
    public static string Format(Proto.ConfigurationDifference difference) =>
        $"{difference.What}: {difference.Running} -> {difference.File}";

    /// <summary>Returns a copy whose values are <see cref="ConfidentialText"/>, unless the setting is known to hold no command.</summary>
    public static Proto.ConfigurationDifference Mark(Proto.ConfigurationDifference difference)
    {
        return difference.What.Split('.') is ["timing", ..] or ["quorum", not "witness"] or ["nodes", _, .., "id" or "links" or "votes"]
            ? difference
            : new(difference) { Running = MarkValue(difference.Running), File = MarkValue(difference.File) };

        static string MarkValue(string value) => value == "none" ? value : ConfidentialText.Mark(value);
    }

    /// <summary>Formats differences as one line, in which the values are marked as by <see cref="Mark"/>.</summary>
    public static string FormatMarked(IEnumerable<Proto.ConfigurationDifference> differences) =>
        string.Join("; ", differences.Select(Mark).Select(Format));

    /// <summary>
    /// Lists all differences in a fixed order. A change to a node's addresses requires a restart of that node, which keeps the addresses
    /// that it started with.
    /// </summary>
    public static IEnumerable<Proto.ConfigurationDifference> Compare(ClusterConfiguration before, ClusterConfiguration after)
    {
        var (oldValues, newValues) = (GetValuesByKey(before), GetValuesByKey(after));
        foreach (var key in oldValues.Keys.Union(newValues.Keys))
        {
            var (old, oldShown) = oldValues.GetValueOrDefault(key, new("none"));
            var (other, otherShown) = newValues.GetValueOrDefault(key, new("none"));
            // The profile name "custom" does not appear in any file, so skip it. The individual timeouts show the change.
            if (old == other
                || (key == "timing.profile"
                    && (old == TimingConfiguration.CustomProfileName || other == TimingConfiguration.CustomProfileName)))
                continue;
            if (oldShown == otherShown) otherShown += HiddenChangeNote;
            var difference = new Proto.ConfigurationDifference { What = key, Running = oldShown, File = otherShown };
            if (key.StartsWith("nodes.", StringComparison.Ordinal) && key.EndsWith(LinksKeySuffix, StringComparison.Ordinal)
                && old != "none" && other != "none")
                (difference.NeedsRestart, difference.RestartOf) = (true, key["nodes.".Length..^LinksKeySuffix.Length]);
            yield return difference;
        }
    }

    /// <summary>Lists the resources that gain or lose a <c>stop_timeout</c> with the default's value, which no digest shows.</summary>
    public static IEnumerable<Proto.ConfigurationDifference> ComparePinnedStopTimeouts(
        IReadOnlyList<ResourceSpec> before, IReadOnlyList<ResourceSpec> after)
    {
        return from old in before
               join changed in after on (old.Name, old.StopTimeout) equals (changed.Name, changed.StopTimeout)
               where old.PinsDefaultStopTimeout != changed.PinsDefaultStopTimeout
               select new Proto.ConfigurationDifference { What = $"resources.{old.Name}", Running = Show(old), File = Show(changed) };

        static string Show(ResourceSpec spec) =>
            spec.ConfiguredStopTimeout is { } timeout ? $"stop_timeout {Units.Format(timeout)}" : "stop_timeout default";
    }

    /// <summary>
    /// Lists the differences between two <c>resources</c> sections. Node names are taken from <paramref name="configuration"/>.
    /// </summary>
    public static IEnumerable<Proto.ConfigurationDifference> Compare(
        ClusterConfiguration configuration, IReadOnlyList<ResourceSpec> before, IReadOnlyList<ResourceSpec> after)
    {
        if (ResourceSpecCodec.Digest(before) == ResourceSpecCodec.Digest(after)) yield break;
        var (oldValues, newValues) = (Values(before), Values(after));
        var onlyOrderDiffers = true;
        foreach (var key in oldValues.Keys.Union(newValues.Keys))
        {
            var (old, other) = (oldValues.GetValueOrDefault(key, "none"), newValues.GetValueOrDefault(key, "none"));
            if (old == other && DigestOf(before, key) == DigestOf(after, key)) continue;
            if (old == other) other += HiddenChangeNote;
            onlyOrderDiffers = false;
            yield return new Proto.ConfigurationDifference { What = $"resources.{key}", Running = old, File = other };
        }

        if (onlyOrderDiffers)
            yield return new Proto.ConfigurationDifference
            {
                What = "resources",
                Running = "active order",
                File = "same resources in a different order",
            };

        static ulong DigestOf(IReadOnlyList<ResourceSpec> resources, string name) =>
            ResourceSpecCodec.Digest([.. resources.Where(resource => resource.Name == name)]);

        Dictionary<string, string> Values(IReadOnlyList<ResourceSpec> resources) =>
            resources.ToDictionary(
                static resource => resource.Name,
                resource => ResourceSettingsFormatter.Format(configuration, SecretRedactor.Redact(resource)),
                StringComparer.Ordinal);
    }

    // Derived values are omitted, because they would only repeat the differences that they are derived from.
    private static Dictionary<string, ComparedValue> GetValuesByKey(ClusterConfiguration configuration)
    {
        var values = new Dictionary<string, ComparedValue>(StringComparer.Ordinal);
        foreach (var (name, text, shown, _) in EffectiveConfiguration.ListSettings(configuration))
        {
            if (name is not ("config_digest" or "config_file" or "quorum.votes_needed" or "resources" or "resources_digest")
                && !name.StartsWith("derived.", StringComparison.Ordinal))
                values[name] = new(text, shown);
        }
        foreach (var each in configuration.Nodes.Where(static each => !each.IsNonVotingMember))
        {
            values[$"nodes.{each.Name}.id"] = new(each.Id.ToString());
            values[$"nodes.{each.Name}.links"] = new(string.Join(' ', each.Links));
            values[$"nodes.{each.Name}.votes"] = new(each.Votes.ToString(CultureInfo.InvariantCulture));
            values[$"nodes.{each.Name}.fence"] = new(FenceSettingsFormatter.Format(each));
            values[$"nodes.{each.Name}.watchdog"] = new(FenceSettingsFormatter.FormatWatchdog(each));
        }
        return values;
    }

    /// <param name="Shown">The text without its secrets.</param>
    private sealed record ComparedValue(string Text, string Shown)
    {
        public ComparedValue(string text)
            : this(text, text)
        {
        }
    }
}
