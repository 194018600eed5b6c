using System.Diagnostics;
using System.Globalization;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.State;

namespace Membership.Daemon.Tests.State;

/// <summary>Tests that ring sequence numbers are never reused, however the state files are damaged.</summary>
public sealed class StateDirectoryTests
{
    private const ulong Safety = StateDirectory.SafetySequences;

    [Fact]
    public void A_first_start_begins_at_zero_where_the_clock_cannot_be_right()
    {
        using var temporary = new TemporaryState();

        using var state = temporary.Open();

        Assert.Equal(0UL, state.RingSequence);
        Assert.Null(state.Warning);
        Assert.True(StateDirectory.ReservationFile.TryDecode(File.ReadAllBytes(temporary.File("ring.0")), out _, out var written));
        Assert.Equal(0UL, written.UpTo);
    }

    [Theory]
    [InlineData(2019, 0)]
    [InlineData(2021, 366 * 86400)]
    [InlineData(2087, 2114380800)]
    [InlineData(2089, 0)]
    public void A_new_directory_begins_at_the_clock_so_that_tokens_rise_though_all_state_was_lost(int year, ulong sequence)
    {
        using var temporary = new TemporaryState();

        using var state = temporary.Open(year: year);

        Assert.Equal(sequence, state.RingSequence);
    }

    [Fact]
    public void What_a_ring_did_not_use_is_given_back_at_an_orderly_end()
    {
        using var temporary = new TemporaryState();
        using (var state = temporary.Open())
        {
            state.Request(5000, new Sink());
            state.ReleaseUnusedSequences(4008);
        }

        Assert.Equal(4008UL, temporary.SequenceAfterStart());
    }

    [Fact]
    public void Starts_that_come_to_no_ring_use_no_sequence_up()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);

        for (var start = 0; start < 3; start++) Assert.Equal(5000UL, temporary.SequenceAfterStart());
    }

    [Fact]
    public void A_later_start_goes_on_after_everything_reserved()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(1_000_000);

        using var state = temporary.Open();

        Assert.Equal(1_000_000UL, state.RingSequence);
        Assert.Null(state.Warning);
    }

    [Fact]
    public void A_reservation_below_the_newest_is_confirmed_and_lowers_nothing()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);

        temporary.Reserve(4000);

        Assert.Equal(5000UL, temporary.SequenceAfterStart());
    }

    [Fact]
    public void Directory_and_files_are_for_the_owner_alone()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);

        var file = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        Assert.Equal(file | UnixFileMode.UserExecute, File.GetUnixFileMode(temporary.Path));
        Assert.All(Directory.GetFiles(temporary.Path), path => Assert.Equal(file, File.GetUnixFileMode(path)));
        Assert.Equal(["lock", "ring.0", "ring.1"], Directory.GetFiles(temporary.Path).Select(Path.GetFileName).Order());
    }

    [Fact]
    public void A_second_daemon_on_the_same_directory_is_refused_and_told_the_process()
    {
        using var temporary = new TemporaryState();
        using var first = temporary.Open();

        var refused = Assert.Throws<StateException>(() => temporary.Open());

        Assert.Equal(ExitCode.BadState, refused.ExitCode);
        Assert.Contains(string.Create(CultureInfo.InvariantCulture, $"process {Environment.ProcessId}"), refused.Message, StringComparison.Ordinal);
        first.Dispose();
        using var second = temporary.Open();
    }

    [Fact]
    public void A_directory_everybody_may_write_into_is_refused()
    {
        using var temporary = new TemporaryState();
        Directory.CreateDirectory(temporary.Path);
        File.SetUnixFileMode(temporary.Path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.OtherWrite);

        Assert.Equal(ExitCode.BadState, Assert.Throws<StateException>(() => temporary.Open()).ExitCode);
    }

    [Fact]
    public void A_symbolic_link_in_place_of_a_file_is_not_followed()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);
        File.Move(temporary.File("ring.0"), temporary.File("elsewhere"));
        File.CreateSymbolicLink(temporary.File("ring.0"), temporary.File("elsewhere"));

        var refused = Assert.Throws<StateException>(() => temporary.Open());

        Assert.Equal(ExitCode.InputOutput, refused.ExitCode);
        Assert.Contains("ring.0", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ring.0")]
    [InlineData("ring.1")]
    public void One_file_cut_at_any_byte_costs_two_blocks_and_never_a_number(string name) =>
        DamageOne(name, whole => Enumerable.Range(0, whole.Length).Select(length => whole[..length]));

    [Theory]
    [InlineData("ring.0")]
    [InlineData("ring.1")]
    public void One_file_with_a_flipped_bit_in_any_byte_costs_two_blocks_and_never_a_number(string name) =>
        DamageOne(name, whole => Enumerable.Range(0, whole.Length).Select(at => Flipped(whole, (at * 8) + (at % 8))));

    [Fact]
    public void A_file_with_any_bit_flipped_is_not_read()
    {
        var whole = StateDirectory.ReservationFile.Encode(1, new Reservation(5000));

        Assert.True(StateDirectory.ReservationFile.TryDecode(whole, out _, out _));
        Assert.All(Enumerable.Range(0, whole.Length * 8), bit => Assert.False(StateDirectory.ReservationFile.TryDecode(Flipped(whole, bit), out _, out _)));
    }

    [Theory]
    [InlineData("ring.0")]
    [InlineData("ring.1")]
    public void One_file_zeroed_or_too_long_costs_two_blocks_and_never_a_number(string name) =>
        DamageOne(name, whole => [new byte[whole.Length], new byte[4096], [.. whole, 0]]);

    [Fact]
    public void Both_files_damaged_is_refused_with_the_remedy_until_a_new_identity_is_accepted()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);
        File.WriteAllBytes(temporary.File("ring.0"), []);
        File.WriteAllBytes(temporary.File("ring.1"), new byte[56]);

        var refused = Assert.Throws<StateException>(() => temporary.Open());
        using var state = temporary.Open(acceptNewIdentity: true);

        Assert.Equal(ExitCode.BadState, refused.ExitCode);
        Assert.Contains("--accept-new-identity", refused.Message, StringComparison.Ordinal);
        Assert.Equal(0UL, state.RingSequence);
        Assert.NotNull(state.Warning);
        Assert.True(File.Exists(temporary.File("ring.1.unreadable")));
    }

    [Fact]
    public void One_file_damaged_and_the_other_gone_is_refused_too()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);
        File.WriteAllBytes(temporary.File("ring.0"), []);
        File.Delete(temporary.File("ring.1"));

        Assert.Equal(ExitCode.BadState, Assert.Throws<StateException>(() => temporary.Open()).ExitCode);
    }

    [Fact]
    public void Accepting_a_new_identity_changes_nothing_where_the_old_one_is_readable()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);

        using var state = temporary.Open(acceptNewIdentity: true);

        Assert.Equal(5000UL, state.RingSequence);
    }

    [Fact]
    public void A_write_torn_at_any_byte_of_either_file_leaves_the_old_or_the_new_number()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);
        var old = (Zero: File.ReadAllBytes(temporary.File("ring.0")), One: File.ReadAllBytes(temporary.File("ring.1")));
        temporary.Reserve(9_000_000);
        var next = (Zero: File.ReadAllBytes(temporary.File("ring.0")), One: File.ReadAllBytes(temporary.File("ring.1")));

        for (var torn = 0; torn <= next.One.Length; torn++)
        {
            // Simulate a crash during the first write, then during the second. After the first (not yet confirmed), at least the old number must survive. After the second, the new number must.
            Assert.InRange(After([.. next.One[..torn]], old.Zero), 5000UL, 9_000_000UL);
            Assert.InRange(After(next.One, [.. next.Zero[..torn]]), 9_000_000UL, 9_000_000UL + Safety);
        }

        ulong After(byte[] one, byte[] zero)
        {
            File.WriteAllBytes(temporary.File("ring.0"), zero);
            File.WriteAllBytes(temporary.File("ring.1"), one);
            return temporary.SequenceAfterStart();
        }
    }

    [Fact]
    public void A_half_written_temporary_file_of_a_crash_is_ignored_and_removed()
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);
        File.WriteAllBytes(temporary.File("ring.new"), [1, 2, 3]);

        Assert.Equal(5000UL, temporary.SequenceAfterStart());
        Assert.False(File.Exists(temporary.File("ring.new")));
    }

    [RootFact("mounts a file system")]
    public void A_full_disk_fails_the_request_with_path_and_errno_and_keeps_the_old_number()
    {
        using var temporary = new TemporaryState();
        Directory.CreateDirectory(temporary.Path);
        Run("mount", "-t", "tmpfs", "-o", "size=64k,mode=700", "tmpfs", temporary.Path);
        try
        {
            var sink = new Sink();
            using (var state = temporary.Open())
            {
                Fill(temporary.File("filler"));
                state.Request(9000, sink);
            }

            File.Delete(temporary.File("filler"));
            Assert.Null(sink.Reserved);
            Assert.Contains("No space left on device (errno 28)", sink.Failure, StringComparison.Ordinal);
            Assert.Contains(temporary.Path, sink.Failure, StringComparison.Ordinal);
            Assert.Equal(0UL, temporary.SequenceAfterStart());
        }
        finally
        {
            Run("umount", temporary.Path);
        }
    }

    private static void DamageOne(string name, Func<byte[], IEnumerable<byte[]>> damages)
    {
        using var temporary = new TemporaryState();
        temporary.Reserve(5000);
        var (zero, one) = (File.ReadAllBytes(temporary.File("ring.0")), File.ReadAllBytes(temporary.File("ring.1")));
        foreach (var damaged in damages(File.ReadAllBytes(temporary.File(name))))
        {
            File.WriteAllBytes(temporary.File("ring.0"), zero);
            File.WriteAllBytes(temporary.File("ring.1"), one);
            File.WriteAllBytes(temporary.File(name), damaged);

            using (var state = temporary.Open())
            {
                Assert.Equal(5000 + Safety, state.RingSequence);
                Assert.Contains(name, state.Warning, StringComparison.Ordinal);
            }

            Assert.Equal(5000 + Safety, temporary.SequenceAfterStart()); // the previous start repaired both files
        }
    }

    private static byte[] Flipped(byte[] whole, int bit)
    {
        var flipped = whole.ToArray();
        flipped[bit / 8] ^= (byte)(1 << bit % 8);
        return flipped;
    }

    private static void Fill(string path)
    {
        using var filler = new FileStream(path, FileMode.Create, FileAccess.Write, FileShare.None, bufferSize: 0);
        try
        {
            while (true) filler.Write(new byte[4096]);
        }
        catch (IOException)
        {
            // Expected: the file system is now full.
        }
    }

    private static void Run(string program, params string[] arguments)
    {
        using var process = Process.Start(program, arguments);
        process.WaitForExit();
        Assert.Equal(0, process.ExitCode);
    }
}
