using System.Text.RegularExpressions;
using Mono.Cecil;
using Mono.Cecil.Cil;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests the stability of names that alerts, dashboards and scripts match on. The names are read from compiled code, so rarely reported
/// ones are covered too.
/// </summary>
public sealed partial class MonitoringNameTests
{
    [Fact]
    public void Log_events_keep_their_ids() => ReleaseBaseline.AssertNothingRemoved(
        "log-events",
        from method in ProgramsUnderTest.ReadAllAssemblyIl("membershipd")
            .Append(ProgramsUnderTest.ReadAssemblyIl("mbr", "Membership.Client"))
            .SelectMany(Methods)
        from call in method.Body.Instructions
        where call.Operand is MethodReference { DeclaringType.Name: "EventId", Name: ".ctor" or "op_Implicit" }
        from id in new[] { call.Previous, call.Previous.Previous }.Select(argument => argument?.Operand).OfType<int>().Take(1)
        select $"{id}");

    // The table of problem kinds is identified as the method that contains both constants "no-quorum" and "ring-stalled".
    [Fact]
    public void Problems_keep_their_ids() => ReleaseBaseline.AssertNothingRemoved(
        "problem-ids",
        ProgramsUnderTest.ReadAllAssemblyIl("membershipd").SelectMany(Methods)
            .Select(method => Constants(method.Body.Instructions).ToList())
            .Where(constants => constants.Contains("no-quorum") && constants.Contains("ring-stalled")).SelectMany(constants => constants)
            .Where(constant => ProblemIdRegex().IsMatch(constant)));

    [Fact]
    public void Environment_variables_keep_their_names() => ReleaseBaseline.AssertNothingRemoved(
        "environment-variables",
        from program in new[] { "mbr", "membershipd", "membership-keeper" }
        from method in ProgramsUnderTest.ReadAllAssemblyIl(program).SelectMany(Methods)
        from constant in Constants(method.Body.Instructions)
        where VariableRegex().IsMatch(constant)
        select constant);

    [Fact]
    public void Metrics_of_the_daemon_keep_their_names_units_and_labels() =>
        ReleaseBaseline.AssertNothingRemoved(
            "metrics", Methods(ProgramsUnderTest.ReadAssemblyIl("membershipd", "membershipd")).SelectMany(MetricsDefinedIn));

    [Fact]
    public void Metrics_and_spans_of_the_SDK_keep_their_names_and_tags() => ReleaseBaseline.AssertNothingRemoved(
        "sdk-telemetry-names",
        from type in ProgramsUnderTest.ReadAssemblyIl("mbr", "Membership.Client").Types
        let constants = type.NestedTypes.Append(type).SelectMany(each => each.Methods).Where(method => method.HasBody)
            .SelectMany(method => Constants(method.Body.Instructions)).ToList()
        where constants.Exists(MetricNameRegex().IsMatch)
        from constant in constants
        where NameRegex().IsMatch(constant)
        select constant);

    // A metric's definition extends from its name to the next metric name. Its labels are the constants in the code that it references
    // within the same namespace.
    private static IEnumerable<string> MetricsDefinedIn(MethodDefinition table)
    {
        var code = table.Body.Instructions.ToList();
        var starts = Enumerable.Range(0, code.Count)
            .Where(at => code[at].Operand is string text && MetricNameRegex().IsMatch(text))
            .ToList();
        if (!table.IsConstructor) return [];
        return
            from range in starts.Zip(starts.Skip(1).Append(code.Count))
            from constant in FindReachableConstants(code[range.First..range.Second], NamespaceOf(table.DeclaringType), [])
            where NameRegex().IsMatch(constant)
            select $"{code[range.First].Operand} {constant}";
    }

    private static List<string> FindReachableConstants(
        IReadOnlyCollection<Instruction> code, string namespaceName, HashSet<MethodDefinition> seen) =>
    [
        .. Constants(code),
        .. code.Select(instruction => instruction.Operand).OfType<MethodDefinition>()
            .Where(callee => callee.HasBody && NamespaceOf(callee.DeclaringType) == namespaceName && seen.Add(callee))
            .SelectMany(callee => FindReachableConstants([.. callee.Body.Instructions], namespaceName, seen)),
    ];

    private static string NamespaceOf(TypeDefinition type) => type.IsNested ? NamespaceOf(type.DeclaringType) : type.Namespace;

    private static IEnumerable<MethodDefinition> Methods(ModuleDefinition module) =>
        module.GetTypes().SelectMany(type => type.Methods).Where(method => method.HasBody);

    private static IEnumerable<string> Constants(IEnumerable<Instruction> code) => code.Select(each => each.Operand).OfType<string>();

    [GeneratedRegex(@"^(membership|rpc|process|dotnet|target)(\.[a-z_]+)+$")]
    private static partial Regex MetricNameRegex();

    [GeneratedRegex(@"^(\{[a-z_]+\}|By|[a-z][a-z0-9_.-]*)$")]
    private static partial Regex NameRegex();

    [GeneratedRegex("^[a-z]+(-[a-z]+)*$")]
    private static partial Regex ProblemIdRegex();

    [GeneratedRegex("^(MBR|MEMBERSHIP)_[A-Z_]+$")]
    private static partial Regex VariableRegex();
}
