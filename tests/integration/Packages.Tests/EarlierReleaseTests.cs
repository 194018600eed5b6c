using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>
/// Tests that a compiled program, a script and a state directory from commit 6c4d0cd still work unchanged. Data/README.md describes how
/// each was created.
/// </summary>
[Trait("Depth", "daemons")]
public sealed class EarlierReleaseTests(OldStateDirectoryFixture daemon) : IClassFixture<OldStateDirectoryFixture>
{
    // This timeout only catches hangs. It is long because the script starts mbr more than twenty times.
    private static readonly TimeSpan ProgramTimeout = TimeSpan.FromMinutes(5);

    [Fact]
    public async Task Old_state_directory_keeps_its_ring_sequence_and_quorum_record()
    {
        using var channel = UnixChannel.Open(daemon.Socket);

        var quorum = (await new QuorumService.QuorumServiceClient(channel).GetQuorumAsync(new GetQuorumRequest())).Quorum;

        Assert.InRange(quorum.View.Number, OldStateDirectoryFixture.LastReservedRingSequence + 1, ulong.MaxValue);
        Assert.Equal((OldStateDirectoryFixture.Votes, OldStateDirectoryFixture.Votes), (quorum.Votes, quorum.VotesExpected));
        Assert.InRange(quorum.Epoch, OldStateDirectoryFixture.Epoch, ulong.MaxValue);
    }

    [Fact]
    public void Program_compiled_against_an_old_release_runs_with_the_current_assemblies()
    {
        var folder = Directory.CreateTempSubdirectory("membership-old-program-").FullName;
        try
        {
            foreach (var file in Directory.GetFiles(GetDataPath("program"), "OldProgram.*"))
                File.Copy(file, Path.Combine(folder, Path.GetFileName(file)));
            foreach (var prefix in new[] { "Membership", "Grpc", "Google", "Microsoft.Extensions" })
                foreach (var file in Directory.GetFiles(AppContext.BaseDirectory, $"{prefix}.*.dll"))
                    File.Copy(file, Path.Combine(folder, Path.GetFileName(file)));

            var (code, output, error) = ExternalCommand.Execute(
                "dotnet", ProgramTimeout, Path.Combine(folder, "OldProgram.dll"), daemon.Socket);

            Assert.True(code == 0 && error.Length == 0, $"exit {code}\n{error}");
            Assert.Equal(File.ReadAllText(Path.Combine(GetDataPath("program"), "expected.txt")), output);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [PythonFact]
    public void Script_written_for_an_old_mbr_gets_the_same_fields_and_exit_codes()
    {
        var path = $"PATH={Path.GetDirectoryName(ExecutablesUnderTest.CliPath)}:{Environment.GetEnvironmentVariable("PATH")}";

        var (code, output, error) = ExternalCommand.Execute(
            "env", ProgramTimeout, path, $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", $"MBR_SOCKET={daemon.Socket}", "bash",
            Path.Combine(GetDataPath("script"), "night-watch.sh"), daemon.Configuration);

        Assert.True(code == 0 && error.Length == 0, $"exit {code}\n{error}");
        Assert.Equal(File.ReadAllText(Path.Combine(GetDataPath("script"), "expected.txt")), output);
    }

    private static string GetDataPath(string folder) => Path.Combine(AppContext.BaseDirectory, "Data", folder);
}
