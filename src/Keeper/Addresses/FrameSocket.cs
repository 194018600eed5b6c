using System.Buffers.Binary;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>One byte of an Ethernet frame that has a certain value.</summary>
/// <param name="Offset">From the first byte of the frame.</param>
internal readonly record struct FrameField(int Offset, byte Value);

/// <summary>Sends and hears whole Ethernet frames on one interface.</summary>
internal sealed class FrameSocket : IDisposable
{
    private const int SocketLevel = 1;
    private const int AttachFilter = 26;
    private const int ForceSendBuffer = 32;
    private const int ForceReceiveBuffer = 33;

    /// <summary>Hundreds of addresses are announced at once, and answered for where two machines have them.</summary>
    private const int BufferBytes = 4 << 20;

    /// <summary>The kernel has 20 KiB for the old and the new filter of a socket together.</summary>
    private const int WordsMax = 100;

    // Instructions of the kernel's packet filter.
    private const ushort LoadByte = 0x30;
    private const ushort LoadWord = 0x20;
    private const ushort JumpIfEqual = 0x15;
    private const ushort Return = 0x06;
    private const uint WholeFrame = 0xFFFF;
    private const int InstructionBytes = 8;

    private readonly int _card;
    private readonly int _wordOffset;
    private readonly FrameField[] _fields;
    private readonly Socket _socket = new(AddressFamily.Packet, SocketType.Raw, 0) { Blocking = false };
    private readonly byte[] _peeked = new byte[1];

    /// <summary>Hears nothing before <see cref="Hear"/>.</summary>
    /// <param name="card">The kernel's number of the interface.</param>
    /// <param name="protocol">Hears frames of this Ethernet type,</param>
    /// <param name="wordOffset">which have one of certain words here,</param>
    /// <param name="fields">and all these fields. The kernel drops the others, however many there are.</param>
    /// <exception cref="SocketException">The interface is gone, or this process may not.</exception>
    public FrameSocket(int card, ushort protocol, int wordOffset, params FrameField[] fields)
    {
        (_card, _wordOffset, _fields) = (card, wordOffset, fields);
        foreach (var buffer in new[] { ForceSendBuffer, ForceReceiveBuffer }) _socket.SetRawSocketOption(SocketLevel, buffer, BitConverter.GetBytes(BufferBytes));
        Hear([]);   // before it is bound, so that nothing passes the filter by
        _socket.Bind(new LinkEndPoint(protocol, card));
    }

    /// <summary>Hears frames with one of these words from now on. Where they are very many, it hears those with others too.</summary>
    /// <exception cref="SocketException">The kernel has no memory for it.</exception>
    public unsafe void Hear(IReadOnlyCollection<uint> words)
    {
        var program = new List<byte>();
        foreach (var (offset, value) in _fields)
        {
            Add(program, LoadByte, (uint)offset);
            Compare(program, value, skippedIfEqual: 1, skippedElse: 0);
            Add(program, Return, 0);
        }

        if (words.Count <= WordsMax)
        {
            Add(program, LoadWord, (uint)_wordOffset);
            foreach (var word in words)
            {
                Compare(program, word, skippedIfEqual: 0, skippedElse: 1);
                Add(program, Return, WholeFrame);
            }
        }

        Add(program, Return, words.Count <= WordsMax ? 0 : WholeFrame);
        fixed (byte* instructions = program.ToArray())
        {
            Span<byte> description = stackalloc byte[2 * sizeof(nint)];   // how many, and where they are
            description.Clear();
            BinaryPrimitives.WriteUInt16LittleEndian(description, (ushort)(program.Count / InstructionBytes));
            BinaryPrimitives.WriteInt64LittleEndian(description[sizeof(nint)..], (nint)instructions);
            _socket.SetRawSocketOption(SocketLevel, AttachFilter, description);
        }
    }

    public void Send(ReadOnlySpan<byte> frame) => _socket.SendTo(frame, new LinkEndPoint(0, _card));

    /// <summary>Takes a frame that has come; false: there is none.</summary>
    public bool TryReceive(byte[] frame)
    {
        while (true)
        {
            _ = _socket.Receive(frame, SocketFlags.None, out var error);
            if (error is SocketError.WouldBlock) return false;
            if (error is SocketError.Success) return true;
            if (error is not SocketError.NetworkDown) throw new SocketException((int)error);
        }
    }

    /// <summary>Returns when a frame may have come.</summary>
    public async Task WaitAsync()
    {
        try
        {
            await _socket.ReceiveAsync(_peeked, SocketFlags.Peek);
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.NetworkDown)
        {
            // Said once each time the interface goes down; when it is up again the socket goes on.
        }
    }

    public void Dispose() => _socket.Dispose();

    private static void Add(List<byte> program, ushort code, uint operand) => Add(program, code, 0, 0, operand);

    /// <summary>Goes on after so many instructions, as the value that was loaded last is this one or not.</summary>
    private static void Compare(List<byte> program, uint value, byte skippedIfEqual, byte skippedElse) => Add(program, JumpIfEqual, skippedIfEqual, skippedElse, value);

    private static void Add(List<byte> program, ushort code, byte ifSo, byte ifNot, uint operand)
    {
        Span<byte> instruction = stackalloc byte[InstructionBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(instruction, code);
        (instruction[2], instruction[3]) = (ifSo, ifNot);
        BinaryPrimitives.WriteUInt32LittleEndian(instruction[4..], operand);
        program.AddRange(instruction);
    }
}
