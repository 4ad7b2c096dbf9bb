// Serai's mark and the icons. They are decoration: whatever shows one also has a text or a label.
import { h } from "preact";

/** Strokes on a grid of 16 by 16. */
const shapes = {
  overview: "M2 12.5a6.5 6.5 0 1 1 12 0zM8 10l2.5-4",
  job: "M8 1.5l5.5 3v7l-5.5 3-5.5-3v-7zM2.5 4.5l5.5 3 5.5-3M8 7.5v7",
  service: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM2 8h12M8 2c-3.2 3.5-3.2 8.5 0 12M8 2c3.2 3.5 3.2 8.5 0 12",
  intention: "M2 5h11M10.5 2.5 13 5l-2.5 2.5M14 11H3M5.5 8.5 3 11l2.5 2.5",
  variable: "M5.5 2C3 2 5 8 2 8c3 0 1 6 3.5 6M10.5 2C13 2 11 8 14 8c-3 0-1 6-3.5 6M8 7.8v.4",
  storage: "M2.5 4c0-2.7 11-2.7 11 0s-11 2.7-11 0v8c0 2.7 11 2.7 11 0V4M2.5 8c0 2.7 11 2.7 11 0",
  node: "M4 4h8v8H4zM6.5 1.5V4M9.5 1.5V4M6.5 12v2.5M9.5 12v2.5M1.5 6.5H4M1.5 9.5H4M12 6.5h2.5M12 9.5h2.5",
  topology: "M2 2h7v5H2zM11.5 2H14v5h-2.5zM2 9.5h3V14H2zM7.5 9.5H14V14H7.5z",
  server: "M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75h1M4.5 11.25h1",
  queue: "M2 4v8M5.5 4v8M9 8h5M12 5.5L14.5 8 12 10.5",
  evaluation: "M2 4l1.5 1.5L6 2.5M8.5 4H14M2 11l1.5 1.5L6 9.5M8.5 11H14",
  namespace: "M1.5 13V3h4.5l1.5 2h7v8z",
  key: "M5 8a3 3 0 1 0 0 6 3 3 0 0 0 0-6zM7.2 8.8 13.5 2.5M11.5 4.5l2 2",
  user: "M8 2a2.75 2.75 0 1 0 0 5.5A2.75 2.75 0 0 0 8 2zM2.5 14c.5-5.3 10.5-5.3 11 0",
  menu: "M2 4h12M2 8h12M2 12h12",
  close: "M3.5 3.5l9 9M12.5 3.5l-9 9",
  plus: "M8 3v10M3 8h10",
  copy: "M5.5 5.5H14V14H5.5zM10.5 3V2H2v8.5h1",
  check: "M2.5 8.5l3.5 3.5 7.5-8",
  show: "M1 8c3.5-6 10.5-6 14 0-3.5 6-10.5 6-14 0zM8 6.25a1.75 1.75 0 1 0 0 3.5 1.75 1.75 0 0 0 0-3.5z",
  hide: "M1 8c3.5-6 10.5-6 14 0-3.5 6-10.5 6-14 0zM3 14 13 2",
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.4v.2",
  play: "M4.5 2.5 13 8l-8.5 5.5z",
  pause: "M5 3v10M11 3v10",
  download: "M8 2v8.5M4.5 7 8 10.5 11.5 7M2.5 13.5h11",
  log: "M2.5 3h11M2.5 6.3h7M2.5 9.7h11M2.5 13h5",
  terminal: "M2.5 4l4 4-4 4M8.5 12.5h5",
};

export type IconName = keyof typeof shapes;

export function Icon({ name }: { name: IconName }): JSX.Element {
  return <svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d={shapes[name]} /></svg>;
}

/** A caravan inn: a wall with a tall portal and its pointed gate. index.html has the same as the page's icon. */
export function Mark(): JSX.Element {
  return (
    <svg class="mark" viewBox="0 0 32 32" aria-hidden="true">
      <path d="M1 29V10h3v3h3V3h4v2.5h3V3h4v2.5h3V3h4v10h3v-3h3v19H21V19c0-4-3-5.5-5-8-2 2.5-5 4-5 8v10z" />
    </svg>
  );
}
