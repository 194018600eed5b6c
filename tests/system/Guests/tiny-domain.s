# The whole operating system of the domain in suites/virtual-machines.sh: one boot sector.
# It counts its boots and its orderly shutdowns in the second sector of its disk, and powers off when the ACPI power button is pressed.

    .code16
    .set COUNTERS, 0x8000           # the second sector in memory: boots, shutdowns; 16 bits each
    .set PM1_STATUS, 0x600          # the ACPI registers, where SeaBIOS puts them
    .set PM1_ENABLE, 0x602
    .set PM1_CONTROL, 0x604
    .set POWER_BUTTON, 0x100
    .set POWER_OFF, 0x2000
    .set READ, 2                    # functions of the BIOS's disk interrupt
    .set WRITE, 3

    .globl _start
_start:
    xor %ax, %ax
    mov %ax, %ds
    mov %ax, %es
    mov $PM1_ENABLE, %dx
    mov $POWER_BUTTON, %ax
    out %ax, %dx
    mov $READ, %ah
    call transfer
    incw COUNTERS
    mov $WRITE, %ah
    call transfer

idle:
    sti
    hlt                             # until the next timer tick
    mov $PM1_STATUS, %dx
    in %dx, %ax
    test $POWER_BUTTON, %ax
    jz idle

    incw COUNTERS + 2
    mov $WRITE, %ah
    call transfer
    mov $PM1_CONTROL, %dx
    mov $POWER_OFF, %ax
    out %ax, %dx
    cli
    hlt

transfer:
    mov $1, %al                     # one sector
    mov $2, %cx                     # cylinder 0, sector 2
    mov $0x80, %dx                  # head 0 of the first disk
    mov $COUNTERS, %bx
    int $0x13
    ret

    .org 510
    .word 0xaa55
