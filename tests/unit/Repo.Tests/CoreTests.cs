using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>
/// Checks that the protocol cores stay deterministic state machines. These tests cover constructs that the banned-API analyzer cannot
/// detect.
/// </summary>
public partial class CoreTests
{
    private const string ReplicaCore = "src/Client/Replicas/Core";

    private static readonly string[] ProtocolCores =
    [
        .. Repository.Files("src", ".csproj")
            .Where(static path => Repository.Read(path).Contains("<IsProtocolCore>true", StringComparison.Ordinal))
            .Select(Repository.GetSourceProject),
        ReplicaCore,
    ];

    public static TheoryData<string> CoreFiles => [.. ProtocolCores.SelectMany(core => Repository.Files(core, ".cs"))];

    [Theory]
    [MemberData(nameof(CoreFiles))]
    public void Protocol_core_uses_no_clock_thread_task_lock_file_socket_or_unseeded_randomness(string path)
    {
        var code = CSharpText.BlankCommentsAndLiterals(Repository.Read(path));

        Assert.Empty(BannedConstruct().Matches(code).Select(found => $"{path}:{GetLineNumber(code, found.Index)}: {found.Value}"));
    }

    // Project references keep the other cores from reaching impure code through a helper. This one shares its project with such code.
    [Fact]
    public void Replica_core_uses_only_plain_data_of_the_SDK()
    {
        var core = Repository.Files(ReplicaCore, ".cs").ToList();
        var code = string.Concat(core.Select(static path => CSharpText.BlankCommentsAndLiterals(Repository.Read(path))));
        var used =
            from path in Repository.Files("src/Client", ".cs").Except(core)
            from Match type in SourceTests.OuterTypeName().Matches(Repository.Read(path))
            where Regex.IsMatch(code, $@"\b{type.Groups["name"].Value}\b")
            select type.Groups["name"].Value;

        Assert.Equal(
            "Member MembershipException MembershipReason PayloadBuffers ReplicaPhase ReplicatedWriteException",
            string.Join(' ', used.Distinct().Order(StringComparer.Ordinal)));
    }

    [Theory]
    [InlineData("x = await y;")]
    [InlineData("lock (_gate) { }")]
    [InlineData("var now = DateTime.UtcNow;")]
    [InlineData("Task.Delay(1)")]
    [InlineData("new Random()")]
    public void Determinism_check_detects_banned_constructs(string code) =>
        Assert.Matches(BannedConstruct(), CSharpText.BlankCommentsAndLiterals(code));

    [Theory]
    [InlineData("// await, lock (x), DateTime")]
    [InlineData("var text = \"lock (x) await \\\" Task.\";")]
    [InlineData("var text = @\"a \"\" await b\"; block (x); new Random(seed);")]
    public void Determinism_check_ignores_comments_and_string_literals(string code) =>
        Assert.DoesNotMatch(BannedConstruct(), CSharpText.BlankCommentsAndLiterals(code));

    private static int GetLineNumber(string text, int index) => text.AsSpan(0, index).Count('\n') + 1;

    [GeneratedRegex(
        @"\b(async|await)\b|\block\s*\(|\b(Task|ValueTask|Thread|Monitor|Interlocked|Stopwatch|DateTime|DateTimeOffset|TimeProvider|ILogger|Console)\b" +
                        @"|\bEnvironment\.|\bRandom\.Shared\b|\bnew Random\(\s*\)|\bGuid\.NewGuid\b|\b(File|Directory|Socket)\.|\bvolatile\b")]
    private static partial Regex BannedConstruct();
}
