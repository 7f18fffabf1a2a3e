package app

// RotateHeapFloor is in bytes; see package heapfloor.
const RotateHeapFloor = 16 << 20
