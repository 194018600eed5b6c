using System.Globalization;
using Membership.Quorum;
using Membership.Replication;
using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>
/// Removes names, commands and program output from a <see cref="DecisionLog"/>. The result replays to the same decisions.
/// </summary>
public static class DecisionLogAnonymizer
{
    /// <summary>Returns the steps with resources and probes numbered in the order of their names.</summary>
    /// <exception cref="InvalidDataException">A step is malformed.</exception>
    public static IReadOnlyList<DecisionStep> Anonymize(IReadOnlyList<DecisionStep> steps)
    {
        ArgumentNullException.ThrowIfNull(steps);
        SortedSet<string> names =
            new(steps.Where(static step => step.Input == DecisionInput.Settled).SelectMany(static step => step.Decided)
            .Select(static decided => decided.Key), StringComparer.Ordinal);

        // The table may still have a resource of a type that no recorded configuration uses.
        HashSet<string> types = [.. ResourceDescriptor.All.Select(static each => each.Name)];
        foreach (var spec in steps.SelectMany(Configurations).SelectMany(static resources => resources))
        {
            names.Add(spec.Name);
            names.UnionWith(spec.Probes);
            types.Add(spec.Type);
        }

        Dictionary<string, string> replacements = new(StringComparer.Ordinal) { [""] = "" };
        foreach (var type in types) replacements[type] = type;
        foreach (var (number, name) in names.Index())
            replacements[name] = ResourceProbe.Anonymize(name, string.Create(CultureInfo.InvariantCulture, $"r{number + 1:D4}"));
        foreach (var probe in names.Where(ResourceProbe.IsRequired))
            replacements[ResourceProbe.FormatPass(probe)] = ResourceProbe.FormatPass(replacements[probe]);
        return [.. steps.Select(step => step with
        {
            Bytes = Rewrite(step, MapText),
            Decided = [.. step.Decided.Select(
                decided => KeyValuePair.Create(step.Input == DecisionInput.Votes ? decided.Key : MapText(decided.Key), decided.Value))],
        })];

        // Equal texts must stay equal, because a resource restarts when its settings change.
        string MapText(string text)
        {
            if (replacements.TryGetValue(text, out var known)) return known;
            return replacements[text] = string.Create(CultureInfo.InvariantCulture, $"text {replacements.Count}");
        }
    }

    /// <summary>Returns the steps with every text replaced. Equal texts must stay equal, and different ones different.</summary>
    /// <exception cref="InvalidDataException">A step is malformed.</exception>
    public static IReadOnlyList<DecisionStep> ReplaceTexts(IReadOnlyList<DecisionStep> steps, Func<string, string> mapText) =>
        [.. steps.Select(step => step with { Bytes = Rewrite(step, mapText) })];

    private static IEnumerable<IReadOnlyList<ResourceSpec>> Configurations(DecisionStep step)
    {
        if (step.Input == DecisionInput.View) return Read(step).Configurations.Values;
        if (step.Input != DecisionInput.File) return [];
        var reader = new StateReader(step.Bytes.Span);
        return [DecisionCodec.ReadConfiguration(ref reader).Resources];
    }

    private static ReadOnlyMemory<byte> Rewrite(DecisionStep step, Func<string, string> mapText)
    {
        var reader = new StateReader(step.Bytes.Span);
        var writer = new StateWriter { MapText = mapText };
        switch (step.Input)
        {
            case DecisionInput.View: return Read(step).ToBytes(mapText);
            case DecisionInput.Votes: return (QuorumInput.Decode(step.Bytes.Span) ?? throw Malformed()).Encode(mapText);
            case DecisionInput.File:
                var (digest, resources) = DecisionCodec.ReadConfiguration(ref reader);
                DecisionCodec.Write(writer, digest, resources);
                return writer.ToArray();
            case DecisionInput.Operation:
                writer.WritePosition(reader.ReadPosition());
                writer.WriteNodeId(reader.ReadNodeId());
                writer.WriteBlob(Operation.Read(reader.ReadBlob())?.ToBytes(mapText));   // a malformed operation has no effect
                return writer.ToArray();
            default: return step.Bytes;
        }
    }

    private static RecordedView Read(DecisionStep step) => RecordedView.Read(step.Bytes.Span) ?? throw Malformed();

    private static InvalidDataException Malformed() => new("a step is not what it says it is");
}
