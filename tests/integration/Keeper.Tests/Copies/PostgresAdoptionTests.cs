using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests how the keeper reads what an existing installation of PostgreSQL has set up.</summary>
public sealed class PostgresAdoptionTests
{
    [Theory]
    [InlineData("# A = 1\n\nB = two # comment\n", "export B='two'\n")]
    [InlineData("KEY='$HOME # it''s'", "export KEY='$HOME # it'\\''s'\n")]
    [InlineData("not-a-name = 1", "")]
    public void Variables_of_the_environment_file_are_exported_literally(string file, string expected) =>
        Assert.Equal(expected, DebianEnvironment.FormatExports(file));

    [Theory]
    [InlineData(0b110_000_000, true)]
    [InlineData(0b110_000_100, false)]
    [InlineData(0b110_010_000, false)]
    public void Mode_of_the_TLS_key_is_judged_as_the_server_would(int mode, bool isValid)
    {
        var root = Directory.CreateTempSubdirectory("membership-key-");
        try
        {
            File.WriteAllText($"{root.FullName}/server.key", "");
            File.SetUnixFileMode($"{root.FullName}/server.key", (UnixFileMode)mode);
            var data = new DataDirectory(root.FullName, new OwnedFiles(Environment.UserName), stateId: 1);

            Assert.Equal(isValid, new FileAudit(data).Run("server.key") is null);
        }
        finally
        {
            root.Delete(recursive: true);
        }
    }

    [Fact]
    public void Stored_password_matches_only_itself()
    {
        var verifier = ScramVerifier.Create("first");

        Assert.True(ScramVerifier.Matches(verifier, "first"));
        Assert.False(ScramVerifier.Matches(verifier, "second"));
        Assert.False(ScramVerifier.Matches("md5abc", "first"));
    }
}
