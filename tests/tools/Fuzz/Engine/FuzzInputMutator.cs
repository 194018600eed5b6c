using System.Buffers.Binary;

namespace Membership.Fuzz.Engine;

/// <summary>
/// Mutates inputs in ways that tend to break parsers. It changes bits, bytes, machine words, lengths and counts; inserts boundary values
/// and dictionary tokens; and moves, truncates and splices ranges.
/// </summary>
internal sealed class FuzzInputMutator(IReadOnlyList<byte[]> corpus, IReadOnlyList<byte[]> dictionary, int lengthMax, bool isText)
{
    private const int MaxMutationsPerInput = 6;

    private static readonly ulong[] BoundaryValues =
    [
        0, 1, 2, 3, 4, 7, 8, 15, 16, 31, 32, 63, 64, 65, 100, 127, 128, 129, 255, 256, 257, 511, 512, 1000, 1023, 1024, 4095, 4096, 32767,
        32768, 65535, 65536,
        (1 << 20) - 1, 1 << 20, 1 << 24, int.MaxValue - 1, int.MaxValue, 1UL << 31, uint.MaxValue - 1, uint.MaxValue, 1UL << 32, 1UL << 56,
        ulong.MaxValue / 4,
        long.MaxValue, 1UL << 63, ulong.MaxValue - 1, ulong.MaxValue,
    ];

    private static readonly byte[] TextBytes = " \t\r\n:,;{}[]\"'#&*!|>%@-+.=/\\0123456789aAzZ_\0\x7f\x80\xff"u8.ToArray();

    private readonly byte[] _buffer = new byte[2 * lengthMax];
    private int _length;

    /// <summary>The input that <see cref="Next"/> last returned, including any repairs made to it since.</summary>
    public ReadOnlySpan<byte> Current => _buffer.AsSpan(0, _length);

    /// <summary>Returns a mutated input, which is valid until the next call.</summary>
    public Span<byte> Next(ref FuzzRandom random)
    {
        Load(random.Pick(corpus));
        if (random.OneIn(12)) return _buffer.AsSpan(0, _length);
        for (var steps = 1 + Math.Min(random.Next(MaxMutationsPerInput), random.Next(MaxMutationsPerInput)); steps > 0; steps--)
            MutateOnce(ref random);
        return _buffer.AsSpan(0, _length);
    }

    private void Load(byte[] bytes)
    {
        _length = Math.Min(bytes.Length, lengthMax);
        bytes.AsSpan(0, _length).CopyTo(_buffer);
    }

    private void MutateOnce(ref FuzzRandom random)
    {
        switch (random.Next(isText ? 17 : 14))
        {
            case 0: FlipBit(ref random); break;
            case 1: SetByte(ref random); break;
            case 2: InvertBytes(ref random); break;
            case 3: SetNumber(ref random); break;
            case 4: AddSmallDelta(ref random); break;
            case 5: CopyWithin(ref random); break;
            case 6: Remove(random.Next(_length + 1), 1 + random.Next(16)); break;
            case 7: Insert(random.Next(_length + 1), RandomBytes(ref random, stackalloc byte[16])); break;
            case 8: _length = random.Next(_length + 1); break;
            case 9: ExtendInput(ref random); break;
            case 10: Splice(ref random); break;
            case 11: InsertDictionaryToken(ref random); break;
            case 12: CorruptLengthField(ref random); break;
            case 13: RepeatBytes(ref random); break;
            case 14: MoveLine(ref random); break;
            case 15: RemoveLine(ref random); break;
            default: PutTextByte(ref random); break;
        }
    }

    private void FlipBit(ref FuzzRandom random)
    {
        if (_length > 0) _buffer[random.Next(_length)] ^= (byte)(1 << random.Next(8));
    }

    private void SetByte(ref FuzzRandom random)
    {
        if (_length > 0) _buffer[random.Next(_length)] = (byte)random.NextUInt64();
    }

    private void InvertBytes(ref FuzzRandom random)
    {
        var width = Math.Min(1 << random.Next(4), _length);
        var at = random.Next(_length - width + 1);
        foreach (ref var one in _buffer.AsSpan(at, width)) one = (byte)~one;
    }

    private void SetNumber(ref FuzzRandom random)
    {
        var width = 1 << random.Next(4);
        if (_length < width) return;
        WriteInteger(random.Next(_length - width + 1), width, BoundaryValues[random.Next(BoundaryValues.Length)], random.OneIn(3));
    }

    private void AddSmallDelta(ref FuzzRandom random)
    {
        var width = 1 << random.Next(4);
        if (_length < width) return;
        var (at, isBigEndian) = (random.Next(_length - width + 1), random.OneIn(3));
        WriteInteger(at, width, ReadInteger(at, width, isBigEndian) + (ulong)(long)(random.Next(71) - 35), isBigEndian);
    }

    private void CopyWithin(ref FuzzRandom random)
    {
        if (_length < 2) return;
        var count = 1 + random.Next(Math.Min(_length - 1, 64));
        _buffer.AsSpan(random.Next(_length - count + 1), count).CopyTo(_buffer.AsSpan(random.Next(_length - count + 1)));
    }

    private void ExtendInput(ref FuzzRandom random)
    {
        var count = Math.Min(1 + random.Next(random.OneIn(8) ? lengthMax : 32), lengthMax - _length);
        if (count <= 0) return;
        var added = _buffer.AsSpan(_length, count);
        if (random.OneIn(2)) added.Clear();
        else foreach (ref var one in added) one = (byte)random.NextUInt64();
        _length += count;
    }

    private void Splice(ref FuzzRandom random)
    {
        var other = random.Pick(corpus);
        if (other.Length == 0) return;
        var from = random.Next(other.Length);
        var count = 1 + random.Next(other.Length - from);
        var at = random.Next(_length + 1);
        if (random.OneIn(2)) _length = at;
        Insert(at, other.AsSpan(from, count));
    }

    private void InsertDictionaryToken(ref FuzzRandom random)
    {
        if (dictionary.Count == 0) return;
        var word = random.Pick(dictionary);
        var at = random.Next(_length + 1);
        if (random.OneIn(2)) Insert(at, word);
        else word.AsSpan(0, Math.Min(word.Length, _length - at)).CopyTo(_buffer.AsSpan(at));
    }

    /// <summary>
    /// Finds a number that looks like a length or count field, and either corrupts it or truncates the data that it describes.
    /// </summary>
    private void CorruptLengthField(ref FuzzRandom random)
    {
        if (_length < 2) return;
        var start = random.Next(_length);
        for (var tried = 0; tried < Math.Min(_length, 64); tried++)
        {
            var at = (start + tried) % _length;
            var width = 1 << random.Next(4);
            var isBigEndian = random.OneIn(3);
            if (at + width > _length) continue;
            var value = ReadInteger(at, width, isBigEndian);
            var rest = (ulong)(_length - at - width);
            if (value == 0 || value > rest + 40) continue;
            switch (random.Next(5))
            {
                case 0: WriteInteger(at, width, value + 1, isBigEndian); break;
                case 1: WriteInteger(at, width, value - 1, isBigEndian); break;
                case 2: WriteInteger(at, width, rest, isBigEndian); break;
                case 3: WriteInteger(at, width, BoundaryValues[random.Next(BoundaryValues.Length)], isBigEndian); break;
                default: _length = at + width + (int)Math.Min(rest, value > 0 ? value - 1 : 0); break;
            }
            return;
        }
    }

    private void RepeatBytes(ref FuzzRandom random)
    {
        if (_length == 0) return;
        var from = random.Next(_length);
        var count = 1 + random.Next(Math.Min(_length - from, 48));
        Span<byte> piece = stackalloc byte[48];
        _buffer.AsSpan(from, count).CopyTo(piece);
        for (var times = 1 + random.Next(random.OneIn(16) ? 64 : 3); times > 0; times--) Insert(from, piece[..count]);
    }

    private void MoveLine(ref FuzzRandom random)
    {
        var (from, count) = PickLine(ref random);
        if (count is 0 or > 256) return;
        Span<byte> line = stackalloc byte[256];
        _buffer.AsSpan(from, count).CopyTo(line);
        if (random.OneIn(2)) Remove(from, count);
        var (to, _) = PickLine(ref random);
        Insert(to, line[..count]);
    }

    private void RemoveLine(ref FuzzRandom random)
    {
        var (from, count) = PickLine(ref random);
        Remove(from, count);
    }

    private void PutTextByte(ref FuzzRandom random)
    {
        var one = TextBytes[random.Next(TextBytes.Length)];
        if (random.OneIn(2) || _length == 0) Insert(random.Next(_length + 1), [one]);
        else _buffer[random.Next(_length)] = one;
    }

    private (int From, int Count) PickLine(ref FuzzRandom random)
    {
        if (_length == 0) return (0, 0);
        var text = _buffer.AsSpan(0, _length);
        var at = random.Next(_length);
        var from = text[..at].LastIndexOf((byte)'\n') + 1;
        var end = text[from..].IndexOf((byte)'\n');
        return (from, (end < 0 ? _length - from : end + 1));
    }

    private static ReadOnlySpan<byte> RandomBytes(ref FuzzRandom random, Span<byte> buffer)
    {
        buffer = buffer[..(1 + random.Next(buffer.Length))];
        foreach (ref var one in buffer) one = (byte)random.NextUInt64();
        return buffer;
    }

    private void Insert(int at, ReadOnlySpan<byte> bytes)
    {
        var count = Math.Min(bytes.Length, lengthMax - _length);
        if (count <= 0) return;
        _buffer.AsSpan(at, _length - at).CopyTo(_buffer.AsSpan(at + count));
        bytes[..count].CopyTo(_buffer.AsSpan(at));
        _length += count;
    }

    private void Remove(int at, int count)
    {
        count = Math.Min(count, _length - at);
        if (count <= 0) return;
        _buffer.AsSpan(at + count, _length - at - count).CopyTo(_buffer.AsSpan(at));
        _length -= count;
    }

    private ulong ReadInteger(int at, int width, bool isBigEndian)
    {
        Span<byte> word = stackalloc byte[8];
        word.Clear();
        var from = _buffer.AsSpan(at, width);
        if (!isBigEndian) from.CopyTo(word);
        else for (var i = 0; i < width; i++) word[i] = from[width - 1 - i];
        return BinaryPrimitives.ReadUInt64LittleEndian(word);
    }

    private void WriteInteger(int at, int width, ulong value, bool isBigEndian)
    {
        for (var i = 0; i < width; i++) _buffer[at + (isBigEndian ? width - 1 - i : i)] = (byte)(value >> (8 * i));
    }
}
