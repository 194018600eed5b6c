using System.Security.Cryptography;
using System.Text;
using Membership.Daemon.Configuration;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Tests.Configuration;

public sealed class KeyFileTests
{
    private static readonly string[] Secrets = [.. Enumerable.Range(1, 3).Select(i => Convert.ToBase64String(SHA256.HashData([(byte)i])))];

    [Fact]
    public void Keys_are_read_with_comments_and_blanks_between_them()
    {
        var mistakes = new ConfigurationErrorList("web.key");

        var keys = KeyFile.Parse("web.key", Encoding.UTF8.GetBytes($"# keys of web\n\n 7  active\t{Secrets[0]}  # the new one\r\n1 accepted {Secrets[1]}\n"), mistakes);

        Assert.True(mistakes.IsEmpty);
        Assert.Equal([(7, true), (1, false)], keys.Select(k => ((int)k.Id, k.Active)));
        Assert.Equal(SHA256.HashData([1]), keys[0].Secret);
    }

    [Theory]
    [InlineData("", "0 active keys, but must have exactly one")]
    [InlineData("1 accepted @1", "0 active keys, but must have exactly one")]
    [InlineData("1 active @1\n2 active @2", "2 active keys, but must have exactly one: 1, 2.")]
    [InlineData("0 active @1", "not a key id from 1 to 255")]
    [InlineData("256 active @1", "not a key id from 1 to 255")]
    [InlineData("1 activ @1", "is invalid. Use active or accepted")]
    [InlineData("1 active", "has 2 fields")]
    [InlineData("1 active @1 x", "has 4 fields")]
    [InlineData("1 active AAAA", "not 32 bytes in base64")]
    [InlineData("1 active @1\n1 accepted @2", "key id 1 is used twice")]
    [InlineData("1 active @1\n2 accepted @1", "has the same secret as another key")]
    [InlineData("1 active AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", "is not random")]
    [InlineData("1 active AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", "is not random")]
    [InlineData("1 active cGFzc3dvcmRwYXNzd29yZHBhc3N3b3JkcGFzc3dvcmQ=", "is not random")]
    public void A_wrong_key_file_is_refused_and_its_secrets_are_never_shown(string text, string expected)
    {
        var mistakes = new ConfigurationErrorList("web.key");
        for (var i = 0; i < Secrets.Length; i++) text = text.Replace($"@{i + 1}", Secrets[i], StringComparison.Ordinal);

        var keys = KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(text), mistakes);

        Assert.Empty(keys);
        var told = Assert.Single(mistakes.Errors).ToString();
        Assert.Contains(expected, told, StringComparison.Ordinal);
        Assert.All(Secrets, secret => Assert.DoesNotContain(secret[..12], told, StringComparison.Ordinal));
    }

    [Fact]
    public void A_byte_order_mark_is_no_part_of_the_first_line()
    {
        var mistakes = new ConfigurationErrorList("web.key");

        Assert.Single(KeyFile.Parse("web.key", [.. Encoding.UTF8.Preamble, .. Encoding.UTF8.GetBytes($"# keys\n1 active {Secrets[0]}\n")], mistakes));
        Assert.Empty(mistakes.Errors);
    }

    [Fact]
    public void As_many_keys_are_read_as_the_links_can_open()
    {
        static string Lines(int count) => string.Concat(Enumerable.Range(1, count).Select(static id => $"{id} {(id == 1 ? "active" : "accepted")} {Convert.ToBase64String(SHA256.HashData([(byte)id]))}\n"));
        var (good, wrong) = (new ConfigurationErrorList("web.key"), new ConfigurationErrorList("web.key"));

        Assert.Equal(8, KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(Lines(8)), good).Count);
        Assert.Empty(KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(Lines(9)), wrong));

        Assert.Equal("web.key: the key file has 9 keys, above the maximum of 8. Delete the oldest keys that are marked accepted.", Assert.Single(wrong.Errors).ToString());
    }

    [Fact]
    public void Mistakes_beyond_the_hundredth_are_counted_and_their_number_is_told()
    {
        var mistakes = new ConfigurationErrorList("web.key");

        KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("x\n", 150))), mistakes);

        Assert.Equal(101, mistakes.Errors.Count);
        Assert.StartsWith("50 more errors are not listed", mistakes.Errors[^1].Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("600", null)]
    [InlineData("400", null)]
    [InlineData("640", "mode 0640, which gives other users access to it. Run: chmod 0600 ")]
    [InlineData("604", "mode 0604")]
    [InlineData("660", "mode 0660")]
    public void A_key_file_that_others_may_read_is_refused_with_the_command_that_helps(string mode, string? expected)
    {
        var path = Path.Combine(Directory.CreateTempSubdirectory("keys").FullName, "web.key");
        File.WriteAllText(path, $"1 active {Secrets[0]}\n");
        File.SetUnixFileMode(path, (UnixFileMode)Convert.ToInt32(mode, 8));
        var mistakes = new ConfigurationErrorList(path);

        var keys = KeyFile.Read(path, mistakes);

        if (expected is null) Assert.Single(keys);
        else Assert.Contains(expected, Assert.Single(mistakes.Errors).Text, StringComparison.Ordinal);
        Directory.Delete(Path.GetDirectoryName(path)!, true);
    }

    [Fact]
    public void A_missing_key_file_is_answered_with_the_command_that_makes_one()
    {
        var mistakes = new ConfigurationErrorList("/nowhere/web.key");

        KeyFile.Read("/nowhere/web.key", mistakes);

        Assert.Contains("umask 077", Assert.Single(mistakes.Errors).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_owner_of_a_file_is_found()
    {
        var path = Path.GetTempFileName();
        Assert.Equal(UnixPeer.OwnUserId, FileOwner.GetOwnerId(path));
        File.Delete(path);
    }
}
