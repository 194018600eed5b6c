using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation.Plans;

/// <summary>A line of a plan that names an action.</summary>
/// <param name="At">The seconds since the faults began, or null for an episode. Episodes run one after the other.</param>
internal sealed record PlanStep(double? At, string Verb, IReadOnlyDictionary<string, string> Arguments)
{
    public override string ToString() => string.Join(
        ' ',
        [At?.ToString("0.###", CultureInfo.InvariantCulture) ?? "-", Verb, .. Arguments.Select(static each => $"{each.Key}={each.Value}")]);
}

/// <summary>Everything that determines a run. Its text is the format of the scenarios: one setting or step on each line.</summary>
/// <param name="Seed">Determines the delays inside the cluster, and whatever the plan leaves open.</param>
/// <param name="Workloads">The names of the workloads; empty if the seed chooses them.</param>
/// <param name="Steps">The steps of a replay, or null if the seed chooses them and all further settings.</param>
internal sealed record Plan(
    ulong Seed, IReadOnlyList<string> Workloads, IReadOnlyDictionary<string, string> Settings, IReadOnlyList<PlanStep>? Steps)
{
    public static Plan FromSeed(ulong seed, params IReadOnlyList<string> workloads) =>
        new(seed, workloads, new Dictionary<string, string>(), Steps: null);

    /// <exception cref="UsageException">The text is not a plan.</exception>
    public static Plan Parse(string text)
    {
        var (settings, steps) = (new OrderedDictionary<string, string>(), new List<PlanStep>());
        foreach (var line in text.Split('\n').Select(static line => line.Split('#')[0].Trim()).Where(static line => line.Length > 0))
        {
            var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            double? at = double.TryParse(words[0], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var time)
                ? time
                : null;
            var arguments = words.Skip(2).Select(static word => word.Split('=')).ToList();
            var isStep = (at is not null || words[0] == "-") && words.Length > 1;
            if (isStep && arguments.TrueForAll(static pair => pair.Length == 2) && arguments.CountBy(static pair => pair[0]).All(IsSingle))
                steps.Add(new PlanStep(at, words[1], arguments.ToDictionary(static pair => pair[0], static pair => pair[1])));
            else if (isStep || words.Length != 2 || !settings.TryAdd(words[0], words[1]))
                throw new UsageException($"\"{line}\": expected \"SETTING VALUE\" once, \"SECONDS VERB NAME=VALUE...\" or \"- VERB ...\"");
        }

        return settings.Remove("seed", out var seedText) && ulong.TryParse(seedText, CultureInfo.InvariantCulture, out var seed)
            && settings.Remove("workloads", out var workloads)
            ? new Plan(seed, workloads.Split(','), settings, steps)
            : throw new UsageException("a plan needs the lines \"seed NUMBER\" and \"workloads NAME,...\"");

        static bool IsSingle(KeyValuePair<string, int> count) => count.Value == 1;
    }

    public override string ToString() => string.Join(
        '\n',
        [
            $"seed {Seed}", $"workloads {string.Join(',', Workloads)}", .. Settings.Select(static each => $"{each.Key} {each.Value}"),
            .. (Steps ?? []).Select(static step => step.ToString()),
        ]);
}
