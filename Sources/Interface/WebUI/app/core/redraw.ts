// The UI is one function of its state. Whatever changes the state calls `redraw`.

let draw: () => void = () => undefined;
let isPending = false;

export function startDrawing(render: () => void): void {
  draw = render;
  draw();
}

/** Draws again as soon as the current event has been handled. */
export function redraw(): void {
  if (isPending) return;
  isPending = true;
  queueMicrotask(() => {
    isPending = false;
    draw();
  });
}
